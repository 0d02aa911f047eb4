/** Compiles the folder console to static files. A release has the result, and a clone compiles it when it is needed. */
import { basename } from "node:path";
import { build } from "esbuild";
import { asset } from "../../base/assets.ts";

/** Returns the files by their names. */
export async function buildPage(): Promise<Map<string, Uint8Array>> {
  const { outputFiles } = await build({
    absWorkingDir: asset("console"),
    entryPoints: ["main.tsx", "index.html", "icon.svg"],
    loader: { ".html": "copy", ".svg": "copy" },
    outdir: "page",
    write: false,
    bundle: true,
    minify: true,
    format: "esm",
    logLevel: "warning",
  });
  return new Map(outputFiles.map(({ path, contents }) => [basename(path), contents]));
}
