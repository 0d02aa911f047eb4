/**
 * Lists the members of the author's enums in comments of a bundle, which otherwise has only their values. An upgrade compares the
 * lists, because a value in an actor's data must keep its meaning.
 */
import { readFile } from "node:fs/promises";
import { relative } from "node:path";
import type { Plugin } from "esbuild";

/** A line of a compiled enum: a member with a constant value, or the end, which has the enum's name. */
const LINE =
  /^ +(?:[^\s[]+\[)?[^\s["]+\["(.*?)"\] = (-?[\d.e]+|"(?:[^"\\\n]|\\.)*")(?:;$|\] = ")|^ *\}\)\(([^\s)]+)/gm;
const COMMENT = /^\/\/ enum (.+?) = (.+) in (\S+)$/gm;

/** Returns a plugin that adds a comment to `comments` for each member in the files that it sees. */
export function listingEnums(folder: string, comments: string[]): Plugin {
  return {
    name: "enum-members",
    setup(build) {
      build.onLoad({ filter: /\.[cm]?tsx?$/, namespace: "file" }, async ({ path }) => {
        const file = relative(folder, path).replaceAll("\\", "/");
        const source = /(^|\/)node_modules\//.test(file) ? "" : await readFile(path, "utf8");
        if (!/\benum\s/.test(source)) return undefined;
        // The build reports the errors of the file.
        const { code } = await build.esbuild
          .transform(source, { loader: path.endsWith("x") ? "tsx" : "ts" })
          .catch(() => ({ code: "" }));
        const members: string[] = [];
        for (const [, member, value, name] of code.matchAll(LINE)) {
          if (name === undefined) members.push(`${member!} = ${value!}`);
          else
            for (const one of members.splice(0))
              comments.push(`// enum ${name}.${one} in ${encodeURI(file)}\n`);
        }
        return undefined;
      });
    },
  };
}

/** Returns the name, such as `Status.Paid`, the value and the file of each member that a bundle lists. */
export function enumMembersOf(bundle: string): string[][] {
  return [...bundle.matchAll(COMMENT)].map((found) => found.slice(1));
}
