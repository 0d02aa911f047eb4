/** Builds the packages of the client libraries. */
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeChecksums } from "./files.ts";
import { type Release, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";

export function makeClients({ out }: Release): void {
  const folder = join(out, "clients");
  rmSync(folder, { recursive: true, force: true });
  for (const script of globSync("sdk/client-*/package.sh", { cwd: REPOSITORY }).sort()) {
    run(["sh", script, folder]);
  }
  writeChecksums(folder, ["**"]);
}
