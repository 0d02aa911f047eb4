/** Builds agents that import the packages of packages/package.json. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { bundleAgent } from "../../src/base/bundling/bundling.ts";
import { build, Running } from "../agents/variables/versions.ts";

const PAGES = 1024;
const listed = join(import.meta.dirname, "packages");
const folder = join(import.meta.dirname, "../../.cache/npm-packages");

export function installPackages(): void {
  const [lock, installed] = [join(listed, "package-lock.json"), join(folder, "installed")];
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(lock))) return;
  cpSync(listed, folder, { recursive: true });
  execFileSync("npm", ["ci", "--ignore-scripts", "--omit=optional", "--no-audit"], { cwd: folder });
  cpSync(lock, installed);
}

export async function built(source: string) {
  writeFileSync(join(folder, "agent.ts"), source);
  return build((await bundleAgent(folder, "agent.ts")).text, PAGES);
}

export async function usedAndEdited(source: string) {
  const actor = new Running(await built(source));
  for (const text of "ab") actor.ask(text);
  return { actor, edited: await built(source.replaceAll("first", "second")) };
}

export async function expectToTakeEdit(_name: string, source: string): Promise<void> {
  const { actor, edited } = await usedAndEdited(source);
  const upgraded = actor.upgrade(edited);
  expect(upgraded.report).toMatchObject({ lost: [], notes: [] });
  expect(upgraded.ask("c")).toBe("3");
  expect(upgraded.upgrade(actor.code, { isRollback: true }).report!.lost).toEqual([]);
}
