import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

type Files = Readonly<Record<string, string | Uint8Array>>;

export function writeFiles(folder: string, files: Files): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
}

/** Installs version 1.2 of a package in the folder's environment, as pip would. `fields` are added to its metadata. */
export function install(folder: string, name: string, files: Files, fields = ""): void {
  const record = Object.entries(files).map(([path, { length }]) => `${path},sha256=,${length}\n`);
  writeFiles(join(folder, ".venv/lib/python3.13/site-packages"), {
    ...files,
    [`${name}-1.2.dist-info/METADATA`]: `Name: ${name}\nVersion: 1.2\n${fields}\nA long text.\n`,
    [`${name}-1.2.dist-info/RECORD`]: record.join(""),
  });
}
