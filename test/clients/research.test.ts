/** The example `npm run research`, with pandas and PostgreSQL. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Postgres } from "../../bench/harness/postgres.ts";
import { archive, createTables } from "../../examples/research/archive.ts";
import { inTransaction } from "../../examples/research/database.ts";
import { installPython, leadOf, Research } from "../../examples/research/parts.ts";
import { sampleDocuments, startModel } from "../../examples/research/stand-ins.ts";
import { contentOf, type Task } from "../../sdk/client-ts/index.ts";
import { reservePort } from "../support/ports.ts";
import { until } from "../support/until.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-research-"));
const postgres = new Postgres(folder, await reservePort());
const parts: { kill(): Promise<void> }[] = [postgres];
const SMALL = { question: "Who?", documents: { small: "name,n\nann,1\nbo,2\nbo,3\n" } };
let research: Research;

beforeAll(async () => {
  await postgres.start();
  const model = { url: await startModel(), name: "stand-in", key: "none" };
  const owner = { folder, add: (part: (typeof parts)[number]) => void parts.push(part) };
  research = await Research.start(owner, installPython(), model, postgres.url);
}, 600_000);

afterAll(async () => {
  await Promise.all(parts.map((part) => part.kill()));
  rmSync(folder, { recursive: true });
});

const rowsOf = (study: string, database = postgres.url) =>
  inTransaction(database, (query) =>
    query(
      "SELECT document, worker, finding FROM research_findings WHERE study = $1 ORDER BY document",
      study,
    ),
  );

/** The bid for 1 MB of the cheapest worker. It is 10 without jobs. */
async function price(): Promise<number> {
  const options = { performative: "cfp" };
  return (await research.caxton.ask("default/worker/ada", { bytes: 1e6 }, options)).json();
}

test("files the findings of large documents after an approval, although the database was down", async () => {
  await research.begin("large", { question: "Where?", documents: sampleDocuments() });
  const waiting = await research.statusAfter("large", "working");
  expect(await rowsOf(leadOf("large"))).toEqual([]);
  await postgres.kill();
  await research.approve(waiting);
  const queue = { namespace: "default", queue: "archive" };
  await until(async () =>
    Boolean((await research.caxton.tasks.listTasks(queue)).tasks[0]?.lastError),
  );
  await postgres.start();
  expect(await research.statusAfter("large", "waiting")).toMatchObject({ step: "filed" });
  const leads = (station: string): unknown =>
    expect.stringMatching(`^${station} leads with 1\\d{6} minutes, in 200000 rows`);
  expect(await rowsOf(leadOf("large"))).toMatchObject([
    { document: "april.csv", worker: "default/worker/ada", finding: leads("Harbour") },
    { document: "june.csv", finding: leads("University") },
    { document: "may.csv", finding: leads("Market") },
  ]);
});

test("a cancelled study files nothing, and takes no approval", async () => {
  await research.begin("cancelled", SMALL);
  const waiting = await research.statusAfter("cancelled", "working");
  await research.cancel("cancelled");
  expect(await research.statusAfter("cancelled", "waiting")).toMatchObject({ step: "cancelled" });
  await expect(research.approve(waiting)).rejects.toThrow("no longer waits");
  expect(await rowsOf(leadOf("cancelled"))).toEqual([]);
});

test("a cancellation ends the jobs of the workers", async () => {
  // The program with the most free slots gets the task.
  const holder = research.caxton.serve(
    "default/figures",
    (task) => until(() => task.signal.aborted),
    { slots: 100 },
  );
  await holder.ready;
  await research.begin("stopped", SMALL);
  await until(async () => (await price()) === 20);
  await research.cancel("stopped");
  expect(await research.statusAfter("stopped", "working")).toMatchObject({ step: "cancelled" });
  await until(async () => (await price()) === 10);
  await holder.stop();
});

test("a document that is no table fails the study, and frees its worker", async () => {
  await research.begin("bad", { ...SMALL, documents: { words: "only\nwords\n" } });
  const reason = expect.stringContaining("needs a column of numbers");
  expect(await research.statusAfter("bad", "working")).toMatchObject({ step: "failed", reason });
  expect(await price()).toBe(10);
});

test.for(["PostgreSQL", "SQLite"])(
  "attempts at one task write to %s once, also at the same time",
  async (kind) => {
    const database = kind === "SQLite" ? join(folder, "test.sqlite") : postgres.url;
    await createTables(database);
    const attempt = (findings: object[]) => {
      const content = contentOf(Buffer.from(JSON.stringify({ question: "$1?", findings })));
      return archive(
        database,
        Object.assign(content, { idempotencyKey: "k", sender: "twice" }) as Task,
      );
    };
    const finding = { document: "a", worker: "w", cents: 1, text: "it's" };
    await expect(attempt([finding, { ...finding, cents: {} }])).rejects.toThrow(/./);
    await Promise.allSettled([attempt([finding]), attempt([finding])]);
    await attempt([finding]);
    expect(await rowsOf("twice", database)).toEqual([
      { document: "a", worker: "w", finding: "it's" },
    ]);
  },
);

test("the command studies a file, and asks the person", async () => {
  const file = join(folder, "small.csv");
  writeFileSync(file, SMALL.documents.small);
  const env = {
    ...process.env,
    DATABASE_URL: postgres.url,
    OPENAI_API_KEY: undefined,
    OPENAI_BASE_URL: undefined,
  };
  const start = join(import.meta.dirname, "../../examples/research/start.ts");
  const run = promisify(execFile)(process.execPath, [start, file], { env });
  run.child.stdin!.end("y\n");
  expect((await run).stderr).toMatch(/"bo leads with 5 n, in 3 rows."[^]*is filed.* has 1 rows/);
});
