/** Refuses an agent before its upload if its top level is certain to fail at an import, or imports a useless package. */
import { join } from "node:path";
import { readText } from "../../src/base/read-text.ts";
import { UsageError } from "../usage-error.ts";
import type { Environment, Module } from "./environment.ts";
import { neededBy } from "./imports.ts";
import { compiledCode, knownObstacle, type Obstacle } from "./unusable.ts";

/**
 * Names all such packages at once. An import in a function, `if` or `try` is no reason: it may be an optional one. Returns
 * the paths of the modules that the top level is certain to import.
 */
export function checkTopLevel(environment: Environment, entry: Module): Set<string> {
  const seen = new Set([entry.path]);
  const found = new Map<string, Obstacle & { readonly way: string }>();
  const visit = (file: Module, way: string): void => {
    for (const name of neededBy(readText(join(file.root, file.path)), file.path)) {
      const top = name[0]!;
      const modules = environment.find(name);
      const isOfAuthor = modules.some(({ isInstalled }) => !isInstalled);
      const importer = file.isInstalled ? way : file.path;
      const isInner = file.isInstalled && file.path.split(/[/.]/, 1)[0] === top;
      const further = isInner
        ? way
        : `${importer}${file.isInstalled ? ", which" : ""} imports ${top}`;
      const compiled = modules.find(({ path }) => path.endsWith(".so"));
      const known = file.isInstalled || isOfAuthor ? undefined : knownObstacle(top);
      const obstacle = known ?? (compiled && compiledCode(compiled.path));
      if (obstacle !== undefined) {
        if (!found.has(top)) found.set(top, { ...obstacle, way: further });
        continue;
      }
      for (const module of modules)
        if (seen.size < seen.add(module.path).size) visit(module, further);
    }
  };
  visit(entry, "");
  if (found.size === 0) return seen;
  const all = [...found.values()];
  const advice = (one: Obstacle, top: string): string =>
    found.size === 1 ? one.advice : `${top}: ${one.advice}`;
  throw new UsageError(
    all.map(({ way, reason }) => `${way}: ${reason}.`).join("\n"),
    [...found].map(([top, one]) => advice(one, top)).join("\n"),
  );
}
