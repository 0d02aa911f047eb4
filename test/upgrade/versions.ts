/** The earlier versions of Caxton that this one must work with. See "Formats and upgrades" in docs/contributing.md. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

/** The oldest commit whose data this version opens. */
export const OLDEST = "b2f221de";
/** The commit whose nodes work in one cluster with nodes of this version. */
export const PREVIOUS = "4a9874ac";

/** Returns the launcher of a commit. Installs the commit if necessary. */
export function launcherOf(commit: string): string {
  const script = join(import.meta.dirname, "../../scripts/earlier-version.sh");
  return execFileSync("sh", [script, commit], { encoding: "utf8" }).trim();
}
