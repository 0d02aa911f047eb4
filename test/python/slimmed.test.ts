/** The runtime's code in an actor is the written one, without docstrings and the types in signatures. */
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SLIMMED, slimmed } from "../../src/compile/languages/python.ts";
import { PythonActor } from "./guest.ts";

const SIGNATURES = `import ast
def signatures(text):
    found = [one for one in ast.walk(ast.parse(text)) if isinstance(one, ast.FunctionDef)]
    for one in found:
        for part in ast.walk(one.args):
            if isinstance(part, ast.arg): part.annotation = None
    return [(one.name, one.lineno, one.end_lineno, ast.dump(one.args)) for one in found]`;

test("each function keeps its parameters, its defaults and its lines", () => {
  const actor = new PythonActor(SIGNATURES, 512);
  const paths = globSync("sdk/python/runtime/caxton/**/*.py").filter((path) =>
    SLIMMED.test(path.replace("sdk/python/runtime/", "")),
  );
  const differing = paths.filter((path) => {
    const text = readFileSync(path, "utf8");
    const [written, slim] = [text, slimmed(text)].map((one) => JSON.stringify(one));
    return actor.run(`signatures(${written}) == signatures(${slim})`) !== "True";
  });
  expect([paths.length > 50, differing]).toEqual([true, []]);
});
