import { expect, test } from "vitest";
import { listFiles } from "./files.ts";

const KEBAB = /^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9]+(-[a-z0-9]+)*)*$/;
/** Names that tools and people look for as they are. */
const CUSTOMARY = new Set([
  "README.md",
  "Cargo.toml",
  "LICENSE",
  "SHA256SUMS",
  "__init__.py",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "Dockerfile",
  "Cargo.lock",
  "Chart.yaml",
  "NOTES.txt",
  "_helpers.tpl",
]);

function isTidy(path: string): boolean {
  const parts = path.split("/");
  const name = parts.pop()!;
  // protoc wants snake_case, and what is generated from it follows.
  if (path.startsWith("proto/") || path.startsWith("src/gen/")) return /^[a-z0-9_.]+$/.test(name);
  // Modules of Python, files of Go and classes of Java are named as their tools want.
  if (
    /^(sdk\/client-|test\/clients\/drivers\/)(python|go|java)\/|^sdk\/python\/(runtime|script)\//.test(
      path,
    )
  ) {
    return /^[\w./-]+$/.test(path);
  }
  return (
    (CUSTOMARY.has(name) || name.startsWith(".") || KEBAB.test(name)) &&
    parts.every((folder) => folder.startsWith(".") || KEBAB.test(folder))
  );
}

test("files and folders have kebab-case names", () => {
  expect(listFiles().filter((path) => !isTidy(path))).toEqual([]);
});

test.each(["src/Frame.ts", "src/frame_codec.ts", "src/frameCodec.ts", "docs/My Page.md"])(
  "%s would be noticed",
  (path) => {
    expect(isTidy(path)).toBe(false);
  },
);
