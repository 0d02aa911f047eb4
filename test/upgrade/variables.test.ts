/** The host carries the memory of actors whose code and data are from the last release. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { LAUNCHER } from "../support/server.ts";
import { command, startNode, temporaryDirectory } from "./nodes.ts";
import { launcherOf, PREVIOUS } from "./versions.ts";

const source = (version: number): string => `
function memory() { const facts = []; return { add: (one) => facts.push(one), all: () => "v${version} " + facts }; }
const id = crypto.randomUUID(), first = memory(), made = [], settings = { model: "m${version}", calls: 0 };
let timer;
export function onMessage({ text }) {
  if (text === "id") return id;
  if (text === "clear") return String(clearTimeout(timer));
  if (text !== "?") {
    first.add(text);
    made.push(memory());
    made.at(-1).add(text);
    settings.calls++;
    timer ??= setTimeout(() => first.add("due ${version}"), 30 * 86_400_000);
  }
  return [first, ...made].map((one) => one.all()).concat(settings.model, settings.calls).join("; ");
}`;

test("closures and a timer of the last release's actor get new code, and their old code again", async () => {
  const [launcher, options] = [launcherOf(PREVIOUS), { directory: temporaryDirectory() }];
  const file = join(temporaryDirectory(), "notes.ts");
  let node = await startNode({ ...options, launcher });
  const ask = (text: string): Promise<string> => node.wire.askText("default/notes/a", text);
  writeFileSync(file, source(1));
  await command(launcher, ["agent", "deploy", file], node);
  await ask("tea");
  const id = await ask("id");
  await node.server.kill("SIGTERM");

  node = await startNode(options);
  writeFileSync(file, source(2));
  await command(LAUNCHER, ["agent", "deploy", file], node);
  expect(await ask("milk")).toBe("v2 tea,milk; v2 tea; v2 milk; m2; 2");
  await node.server.kill("SIGKILL");

  node = await startNode(options);
  expect([await ask("?"), await ask("id")]).toEqual(["v2 tea,milk; v2 tea; v2 milk; m2; 2", id]);
  expect(
    await command(LAUNCHER, ["actor", "inspect", "default/notes/a", "-o", "json"], node),
  ).toMatch(/"timers": ?1/);
  // The old runtime can't go on with a timer, so the rollback would wait for it.
  await ask("clear");
  await command(LAUNCHER, ["agent", "rollback", "default/notes"], node);
  expect(await ask("?")).toBe("v1 tea,milk; v1 tea; v1 milk; m1; 2");
});

test("variables that either release has parked come back in the fix, also after a kill", async () => {
  const [launcher, options] = [launcherOf(PREVIOUS), { directory: temporaryDirectory() }];
  const folder = temporaryDirectory();
  let node = await startNode({ ...options, launcher });
  const ask = (name: string, text = ""): Promise<string> =>
    node.wire.askText(`default/${name}/a`, text);
  const deploy = (by: string, name: string, limit?: number, more = ""): Promise<string> => {
    const file = join(folder, `${name}.ts`);
    const feature = `const day = { used: [], limit: ${limit} }; ${more}
      export function onMessage({ text }) { if (text) day.used.push(text); return JSON.stringify(day); }`;
    writeFileSync(file, limit === undefined ? 'export const onMessage = () => "none";' : feature);
    return command(by, ["agent", "deploy", file], node);
  };
  const tryFeature = async (by: string, name: string): Promise<void> => {
    await deploy(by, name, 1);
    await ask(name, "tea");
    await command(by, ["agent", "rollback", `default/${name}`], node);
    expect(await ask(name)).toBe("none");
  };
  for (const name of ["early", "late"]) await deploy(launcher, name);
  await tryFeature(launcher, "early");
  await node.server.kill("SIGTERM");

  node = await startNode(options);
  await tryFeature(LAUNCHER, "late");
  await node.server.kill("SIGKILL");

  node = await startNode(options);
  await deploy(LAUNCHER, "late", 2);
  // The memory of the earlier release does not tell which parts are unwritten.
  await expect(deploy(LAUNCHER, "early", 2)).rejects.toThrow("keep: [day]");
  await deploy(
    LAUNCHER,
    "early",
    2,
    'export const migrations = [{ name: "a", run(v) { v.day.limit = 2; } }];',
  );
  for (const name of ["early", "late"])
    expect(await ask(name), name).toBe('{"used":["tea"],"limit":2}');
});
