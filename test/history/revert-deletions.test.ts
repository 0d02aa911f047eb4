/** Reverts and forks that overlap with a deletion or a turn of the actor that they copy. */
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { PartitionAccess } from "../../src/actors/pool/calls/partition-access.ts";
import { AgentKernel } from "../support/agent-kernel.ts";

const NOTES = `const notes = []; export function onMessage({ text }, ctx) {
  if (text === "wait") return ctx.reply(""), ctx.event("go", { timeoutMs: 600000 }).message;
  if (text) notes.push(text);
  return notes.join();
}`;
const FIRST_TURN = { kind: "turn", turn: 1 } as const;
const REFUSAL = { code: "ACTOR_CHANGED", message: expect.stringContaining("deletion") as string };
let node: AgentKernel;

beforeAll(async () => {
  node = await AgentKernel.start();
  await node.deploy("notes", NOTES);
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => node.stop());

async function write(key: string, ...texts: string[]): Promise<void> {
  for (const text of texts) await node.ask(`notes/${key}`, text);
}

const remove = (key: string) => node.kernel.erasure.deleteActor(`default/notes/${key}`);
const revert = (key: string, ifTurn?: number) =>
  node.kernel.replacements.revert({
    ...{ address: `default/notes/${key}`, to: FIRST_TURN },
    ...{ dryRun: false, ifTurn },
  });

/** Runs `work` when the copy is made, just before it is sent to its partition. */
function beforeWrite(work: () => Promise<unknown>): void {
  const query = Reflect.get(PartitionAccess.prototype, "query");
  vi.spyOn(PartitionAccess.prototype, "query").mockImplementation(async function (
    this: PartitionAccess,
    request,
  ) {
    if (request.kind === "replace") await work();
    return query.call(this, request);
  });
}

// Comes first, so that both actors are the first to get a serial number in their epochs.
test("a delayed revert does not reach a new actor after a restart", async () => {
  await write("late", "secret", "more");
  const queries = vi.spyOn(PartitionAccess.prototype, "query");
  await revert("late");
  const [request] = queries.mock.calls.find(([{ kind }]) => kind === "replace")!;
  await remove("late");
  await write("late", "a", "b");
  await node.restart();
  await node.kernel.actors.get("default/notes/late");
  const partitions = queries.mock.contexts.at(-1) as PartitionAccess;
  expect(await partitions.query(request)).toEqual({ kind: "changed" });
  expect(await node.ask("notes/late")).toBe("a,b");
});

test.each([
  ["as many turns", ["a", "b"], 2],
  ["more turns", ["a", "b", "c"], undefined],
])("a revert does not reach a new actor with the address and %s", async (_, texts, ifTurn) => {
  const key = `again-${texts.length}`;
  await write(key, "secret", "more");
  beforeWrite(() => remove(key).then(() => write(key, ...texts)));
  await expect(revert(key, ifTurn)).rejects.toMatchObject(REFUSAL);
  expect(await node.ask(`notes/${key}`)).toBe(texts.join());
});

test("a revert copies nothing while the history still shows a deleted actor", async () => {
  await write("pending", "secret", "more");
  let outcome: unknown;
  vi.spyOn(PartitionAccess.prototype, "control").mockImplementation(async function (
    this: PartitionAccess,
    ...request
  ) {
    vi.restoreAllMocks();
    await this.control(...request);
    await write("pending", "a", "b");
    outcome = await revert("pending").catch((error: unknown) => error);
  });
  await remove("pending");
  expect(outcome).toMatchObject(REFUSAL);
  expect(await node.ask("notes/pending")).toBe("a,b");
});

test("a fork does not outlive a deletion of its source before its write", async () => {
  await write("source", "secret");
  beforeWrite(() => remove("source"));
  const fork = { address: "default/notes/source", key: "copy", at: FIRST_TURN, release: false };
  await expect(node.kernel.replacements.fork(fork)).rejects.toMatchObject(REFUSAL);
  expect(await node.ask("notes/copy")).toBe("");
});

test("a revert is not hindered by deletions of other actors, or by an earlier one of its own", async () => {
  await write("kept", "old");
  await remove("kept");
  await Promise.all([write("kept", "a", "b"), write("other", "x")]);
  beforeWrite(() => remove("other"));
  await revert("kept");
  expect(await node.ask("notes/kept")).toBe("a");
});

test("a revert counts the work that is open at its write", async () => {
  await write("busy", "a", "b");
  beforeWrite(() => write("busy", "wait"));
  expect(await revert("busy")).toMatchObject({ openHandlers: 1, openAsks: 1 });
});
