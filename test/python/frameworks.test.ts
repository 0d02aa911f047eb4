/** pydantic-ai and LangGraph in one agent on a real server, because each deployment of them takes long. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";
import { installedPackages } from "./installed-packages.ts";
import { startModelApi } from "./model-api.ts";

const PACKAGES =
  `anyio==4.16.0 certifi==2026.10.19.post1 charset-normalizer==3.5.3 distro==1.9.0 genai-prices==0.4.0
  griffelib==2.5.0 h11==0.16.0 httpcore2==2.18.2 httpx==0.29.0 httpx2==2.18.2 idna==3.22 jsonpatch==1.49
  jsonpointer==3.13 langchain-core==1.9.6 langchain-protocol==0.0.22 langgraph==1.3.6 langgraph-checkpoint==4.4.2
  langgraph-prebuilt==1.2.0 langgraph-sdk==0.4.17 langsmith==0.18.3 logfire-api==6.2.0 openai==3.76.1
  opentelemetry-api==1.46.2 packaging==26.4 pydantic-ai-slim==2.82.0 pydantic-graph==2.82.0 PyYAML==6.0.5
  requests==2.34.2 requests-toolbelt==1.0.0 sniffio==1.3.1 tenacity==9.2.1 tiktoken==0.14.0 truststore==0.10.5
  urllib3==2.8.1 websockets==17.4 zstandard==0.26.0`.split(/\s+/);
const ENTRY = `
import edits, graph, planner

async def handle(message, ctx):
    if message.text.startswith("edits"):
        return await edits.handle(message, ctx)
    return await (graph if "sync" in message.text else planner).handle(message, ctx)
`;
const RENAME_MEMO = String.raw`
def rename_memo(variables):
    for saver in (variables["saver"], variables["graph"].checkpointer):
        for key, (kind, data) in saver.blobs.items():
            saver.blobs[key] = kind, data.replace(b"\xa4memo", b"\xa4body")

migrations = [rename_memo]
`;
/** The agents in edits.py. */
const PLACES = ["top", "late", "shared", "cached", "openai"];

const folder = mkdtempSync(join(tmpdir(), "caxton-frameworks-"));
const home = join(folder, "frameworks");
const api = await startModelApi();
let server: ServerProcess;
let wire: Wire;

async function start(): Promise<void> {
  // The build must leave a margin below the default, because its peak varies.
  const buildBytes = 976 * 1024 ** 2;
  const sets = ["egress.allowedAddresses=127.0.0.1", `limits.buildMemoryBytesMax=${buildBytes}`];
  server = await startServerProcess({ directory: join(folder, "data"), sets });
  wire = new Wire(server.endpoint);
}

async function ask(text: string, key = "a", agent = "frameworks"): Promise<unknown> {
  const message = { receiver: `default/${agent}/${key}`, content: Buffer.from(text) };
  return JSON.parse(Buffer.from((await wire.ask(message, 60_000)).reply!.content).toString());
}

async function deploy(word: string): Promise<string> {
  for (const name of ["edits.py", "graph.py", "planner.py"]) {
    const code = readFileSync(join(import.meta.dirname, "agents", name), "utf8");
    writeFileSync(join(home, name), code.replace("$URL", api.url).replaceAll("first", word));
  }
  const outcome = await runCommand(["agent", "deploy", home], { CAXTON_ENDPOINT: server.endpoint });
  expect(outcome.code, outcome.stderr).toBe(0);
  return outcome.stderr;
}

beforeAll(async () => {
  mkdirSync(join(home, ".venv/lib/python3"), { recursive: true });
  symlinkSync(installedPackages(PACKAGES), join(home, ".venv/lib/python3/site-packages"));
  writeFileSync(join(home, "agent.py"), ENTRY);
  const spec = JSON.stringify({ egress: [{ host: api.url, idempotent: true }] });
  writeFileSync(join(home, "agent.yaml"), manifest("frameworks", spec));
  await start();
  await deploy("first");
}, 600_000);

afterAll(async () => {
  api.close();
  wire.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

test("pydantic-ai runs with a tool, also streamed", async () => {
  expect(await ask("tea")).toEqual(["You said: tea costs 3", 4]);
  expect(await ask("milk streamed")).toEqual(["You said: milk streamed costs 3", 8]);
});

test("a graph of LangGraph waits at an interrupt, also over kill -9", async () => {
  const drafted = ["tea", "first draft of tea"];
  expect(await ask("async one tea")).toEqual([...drafted, "Send it?"]);
  expect(await ask("sync two tea")).toEqual([...drafted, "Send it?"]);
  await server.kill("SIGKILL");
  wire.close();
  await start();
  expect(await ask("async one yes")).toEqual([...drafted, "first verdict: yes"]);
  expect(await ask("sync two no")).toEqual([...drafted, "first verdict: no"]);
});

test("an edit keeps the conversation and the checkpoints", { timeout: 600_000 }, async () => {
  const drafted = ["jam", "first draft of jam"];
  expect(await ask("async three jam")).toEqual([...drafted, "Send it?"]);
  for (const name of PLACES) await ask(`edits ${name} tea`, name);
  const warnings = (await deploy("second")).split("\n").filter((line) => line.includes("warning"));
  expect(warnings).toEqual([expect.stringContaining("late: was built by a handler and has data")]);
  expect(await ask("async three yes")).toEqual([...drafted, "second verdict: yes"]);
  expect(await ask("tea")).toEqual(["You said: tea costs 3", 12]);
});

test.each(PLACES)(
  "the edit of a prompt, a tool and a schema has reached the agent %s",
  async (name) => {
    const answer = "second prompt, second price of jam, second_option";
    expect(await ask(`edits ${name} jam`, name)).toEqual([answer, 8]);
  },
);

test("an edit must fit the objects in a checkpointer", { timeout: 600_000 }, async () => {
  const notes = join(folder, "notes");
  mkdirSync(join(notes, ".venv/lib/python3"), { recursive: true });
  symlinkSync(installedPackages(PACKAGES), join(notes, ".venv/lib/python3/site-packages"));
  const deployNotes = (files: Record<string, string>) => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(notes, name), text);
    return runCommand(["agent", "deploy", notes], { CAXTON_ENDPOINT: server.endpoint });
  };
  const code = readFileSync(join(import.meta.dirname, "agents/notes.py"), "utf8");
  const tag = "from dataclasses import dataclass\n@dataclass\nclass Tag:\n text: str";
  const edited = (field: string) =>
    code.replace('memo: str = ""', field).replace("from models", "import models\nfrom schemas");
  await deployNotes({ "agent.yaml": manifest("notes", "{}"), "agent.py": code, "models.py": tag });
  expect(await ask("tea", "a", "notes")).toEqual(["Note(memo='tea')", "Tag(text='tea')"]);

  const renamed = await deployNotes({
    "agent.py": code.replace('memo: str = ""', 'body: str = ""'),
  });
  expect(renamed.stderr).toContain("objects of agent.Note, but the new code lacks its field memo");
  const moved = await deployNotes({
    "agent.py": edited('memo: str = ""'),
    "schemas.py": tag,
    "models.py": "",
  });
  expect(moved.stderr).toContain("objects of models.Tag, but the new code has no class");

  const fixed = await deployNotes({
    "agent.py": edited('body: str = Field("", validation_alias=AliasChoices("body", "memo"))'),
    "models.py": "from schemas import Tag",
  });
  expect(fixed.code, fixed.stderr).toBe(0);
  expect(await ask("", "a", "notes")).toEqual(["Note(body='tea')", "Tag(text='tea')"]);

  const migrated = await deployNotes({ "agent.py": edited('body: str = ""') + RENAME_MEMO });
  expect(migrated.code, migrated.stderr).toBe(0);
  expect(await ask("", "a", "notes")).toEqual(["Note(body='tea')", "Tag(text='tea')"]);

  const spec = JSON.stringify({ upgrade: { dropOnce: ["saver", "graph"] } });
  const dropped = await deployNotes({ "agent.yaml": manifest("notes", spec), "models.py": "" });
  expect(dropped.code, dropped.stderr).toBe(0);
  expect(await ask("", "a", "notes")).toEqual([]);
});
