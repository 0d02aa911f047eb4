/** Bundles the files of a TypeScript or JavaScript agent into one program for QuickJS. */
import { mkdir, mkdtemp, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { BuildFailure, Message } from "esbuild";
import { BUNDLE_MARK, bundleAgent, bundleFinding } from "../../base/bundling/bundling.ts";
import type { Finding } from "../../base/errors.ts";
import { type LinkedProgram, withRuntime } from "./agent-runtime.ts";
import { checkSourceFiles, withoutSourceMap } from "./source-files.ts";
import { onlyFilesIn, triedToLeave } from "./typescript-imports.ts";

export type BundleResult =
  | ({ readonly kind: "bundled" } & LinkedProgram)
  | { readonly kind: "failed"; readonly findings: readonly Finding[] };

const ENTRIES = ["index.ts", "index.js", "src/index.ts"];

const FINDINGS_MAX = 50;
const NO_ENTRY: Finding = {
  at: "source",
  message: "There is no entry file.",
  hint: `The file with onMessage is ${ENTRIES.join(" or ")}, or the only file.`,
};

/** Bundles the files and prepends the runtime. Errors in the source are returned as findings, not thrown. */
export async function compileTypeScript(
  files: ReadonlyMap<string, string>,
  bundleBytesMax: number,
  keepsBundlerNames = false,
): Promise<BundleResult> {
  const own = [...files.keys()].filter((path) => !path.startsWith("node_modules/"));
  const entry = ENTRIES.find((path) => files.has(path)) ?? (own.length === 1 ? own[0] : undefined);
  const findings = checkSourceFiles(files);
  if (entry === undefined) findings.push(NO_ENTRY);
  if (findings.length > 0 || entry === undefined) return { kind: "failed", findings };
  const only = files.size === 1 ? files.get(entry)! : "";
  // An upload from the CLI is already bundled.
  const bundle = only.startsWith(BUNDLE_MARK) ? only : await bundleFiles(files, entry);
  if (typeof bundle !== "string") return { kind: "failed", findings: bundle };
  const linked = await withRuntime(bundle, keepsBundlerNames);
  const { length } = linked.program;
  if (length <= bundleBytesMax) return { kind: "bundled", ...linked };
  const message = `The bundle has ${length} bytes; limits.bundleBytesMax is ${bundleBytesMax}.`;
  const hint = "Import less, or raise the limit in the server's configuration.";
  return { kind: "failed", findings: [{ at: entry, message, hint }] };
}

async function bundleFiles(
  files: ReadonlyMap<string, string>,
  entry: string,
): Promise<string | readonly Finding[]> {
  // `onlyFilesIn` gets real paths, and the temporary folder of macOS is behind a link.
  const folder = await mkdtemp(join(await realpath(tmpdir()), "caxton-bundle-"));
  try {
    // Adds a package.json. Without this file, the bundler would search for one in the folders above.
    for (const [path, text] of [["package.json", "{}"] as const, ...files]) {
      await mkdir(dirname(join(folder, path)), { recursive: true });
      await writeFile(join(folder, path), withoutSourceMap(path, text));
    }
    const options = { plugins: [onlyFilesIn(folder)], tsconfigRaw: {} };
    const { text, warnings } = await bundleAgent(folder, entry, options);
    const findings = findingsOf(warnings.filter(triedToLeave));
    return findings.length > 0 ? findings : text;
  } catch (error) {
    const { errors, warnings } = error as Partial<BuildFailure>;
    if (errors === undefined) throw error;
    return findingsOf([...errors, ...warnings!.filter(triedToLeave)]);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Converts the bundler's messages to findings. Sorts the findings and removes duplicates, because the original order
 * and number could reveal facts about files outside of the agent's folder.
 */
function findingsOf(messages: readonly Message[]): Finding[] {
  const findings = messages.map(bundleFinding);
  const byText = new Map(findings.map((finding) => [`${finding.at} ${finding.message}`, finding]));
  return [...byText.keys()]
    .sort()
    .slice(0, FINDINGS_MAX)
    .map((text) => byText.get(text)!);
}
