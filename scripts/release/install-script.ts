/** Copies install.sh into the release, with the release's address as its default. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Release, REPOSITORY } from "./release.ts";

export function copyInstallScript({ out, url = "" }: Release): void {
  const script = readFileSync(join(REPOSITORY, "install.sh"), "utf8");
  const filled = script.replace("base=''", () => `base='${url.replaceAll("'", "'\\''")}'`);
  writeFileSync(join(out, "install.sh"), filled, { mode: 0o755 });
}
