/** Data in popular packages outlives an edit, without a line in the manifest. One agent has all of them, because a deployment takes long. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import { installedPackages } from "./installed-packages.ts";

const PACKAGES =
  `anytree==2.13.0 bidict==0.24.1 boltons==26.2.0 cachetools==8.0.5 intervaltree==3.2.1 Jinja2==3.1.6 MarkupSafe==3.0.4
  more-itertools==11.2.1 networkx==3.6.1 pybreaker==1.4.1 pyee==13.0.1 pygtrie==2.6.2 pyrsistent==0.20.0 schedule==1.2.2 six==1.17.0
  sortedcontainers==2.4.0 tinydb==4.9.0 transitions==0.9.3`.split(/\s+/);

/** The answer of each package to its third word. An upgrade comes before the second and the third. It edits a template, the size of a cache and a list of tables. */
const ANSWERS = {
  anytree: ["root", "tea", "jam", "egg"],
  bidict: [
    [0, "tea"],
    [1, "jam"],
    [2, "egg"],
  ],
  boltons: [["egg", "jam"], ["tea", "jam", "egg"], "tea"],
  cachetools: [
    ["jam", "egg"],
    ["tea", "jam", "egg"],
    ["tea", "jam", "egg"],
  ],
  intervaltree: ["tea", "jam", "egg"],
  jinja2: ["egg 3", ["egg", "jam", "tea"]],
  more_itertools: [2, 3],
  networkx: [["start", "tea", "jam", "egg"], 3],
  pybreaker: [3, "closed"],
  pyee: ["tea", "jam", "egg"],
  pygtrie: [
    ["egg", 2],
    ["jam", 1],
    ["tea", 0],
  ],
  pyrsistent: { words: ["tea", "jam", "egg"] },
  schedule: ["tea", "tea", "jam", "tea", "jam", "egg"],
  sortedcontainers: [
    ["tea", 0],
    ["egg", 2],
    ["jam", 1],
  ],
  tinydb: [
    [1, "tea"],
    [3, "egg"],
  ],
  transitions: ["done", ["tea", "jam", "egg"]],
};

const folder = mkdtempSync(join(tmpdir(), "caxton-stateful-"));
const home = join(folder, "stateful");
const source = readFileSync(join(import.meta.dirname, "agents/stateful.py"), "utf8");
let server: ServerProcess;
let client: CaxtonClient;

async function ask(name: string, word: string): Promise<unknown> {
  const { text } = await client.ask(`default/stateful/${name}`, `${name} ${word}`, {
    timeoutMs: 120_000,
  });
  return JSON.parse(text);
}

async function deploy(version: number): Promise<void> {
  writeFileSync(join(home, "agent.py"), source.replace("VERSION = 1", `VERSION = ${version}`));
  const { code, stderr } = await runCommand(["agent", "deploy", home], {
    CAXTON_ENDPOINT: server.endpoint,
  });
  expect(code, stderr).toBe(0);
  expect(stderr).not.toContain("warning");
}

beforeAll(async () => {
  mkdirSync(join(home, ".venv/lib/python3"), { recursive: true });
  symlinkSync(installedPackages(PACKAGES), join(home, ".venv/lib/python3/site-packages"));
  writeFileSync(join(home, "agent.yaml"), manifest("stateful", "{}"));
  server = await startServerProcess({ directory: join(folder, "data") });
  client = connect({ endpoint: server.endpoint });
  await deploy(1);
  for (const [i, word] of ["tea", "jam"].entries()) {
    for (const name of Object.keys(ANSWERS)) await ask(name, word);
    await deploy(i + 2);
  }
}, 600_000);

afterAll(async () => {
  client.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

test.each(Object.entries(ANSWERS))("%s keeps its data", async (name, answer) => {
  expect(await ask(name, "egg")).toEqual([answer]);
});

test("all actors have the last version", async () => {
  const inspect = ["agent", "inspect", "default/stateful", "-o", "json"];
  const { stdout } = await runCommand(inspect, { CAXTON_ENDPOINT: server.endpoint });
  expect(JSON.parse(stdout)).toMatchObject({ outdatedActors: [] });
});

test("a rollback to code without the packages passes their caches, and the fix has their data", async () => {
  const without = join(folder, "returning");
  mkdirSync(without);
  symlinkSync(join(home, ".venv"), join(without, ".venv"));
  writeFileSync(join(without, "agent.yaml"), manifest("returning", "{}"));
  const good = "def handle(message, ctx): return 'good'";
  const bad = `import jinja2, schedule
def handle(message, ctx):
    import networkx
    schedule.every().day.do(print)
    graph = networkx.DiGraph()
    graph.add_edge(1, 2)
    networkx.shortest_path(graph, 1, 2)
    return jinja2.Environment().from_string("{{ n }} jobs").render(n=len(schedule.jobs))`;

  async function answerAfter(code: string | undefined): Promise<string> {
    if (code !== undefined) writeFileSync(join(without, "agent.py"), code);
    const args = code === undefined ? ["rollback", "returning"] : ["deploy", without];
    const outcome = await runCommand(["agent", ...args], { CAXTON_ENDPOINT: server.endpoint });
    expect(outcome.code, outcome.stderr).toBe(0);
    return (await client.ask("default/returning/a", "", { timeoutMs: 120_000 })).text;
  }

  expect(await answerAfter(good)).toBe("good");
  expect(await answerAfter(bad)).toBe("1 jobs");
  expect(await answerAfter(undefined)).toBe("good");
  expect(await answerAfter(`${bad}\n# fix`)).toBe("2 jobs");
}, 300_000);
