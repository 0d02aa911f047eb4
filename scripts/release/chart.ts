/** Packs the Helm chart. Its default image is that of the same version. */
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "./release.ts";
import { run } from "./run.ts";

export function packChart({ version, out }: Release): void {
  // Helm gives the file the name that the npm package has.
  const work = mkdtempSync(join(out, "chart-"));
  try {
    const versions = ["--version", version, "--app-version", version];
    run(["helm", "package", "deploy/helm/caxton", ...versions, "--destination", work]);
    renameSync(join(work, `caxton-${version}.tgz`), join(out, `caxton-chart-${version}.tgz`));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
