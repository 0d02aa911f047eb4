/** A cluster gets a leader again when its nodes, or their ballots, don't fit the stored list of voters. */
import { mkdirSync, mkdtempSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterEach, beforeEach, expect, test } from "vitest";

import { SeededRandom } from "../../../src/base/random.ts";
import { BallotFile } from "../../../src/cluster/ballot-file.ts";
import { Leadership } from "../../../src/cluster/leadership.ts";
import { openEmbeddedStorage, type Storage } from "../../../src/storage/index.ts";

const TABLE_TERM = 50;

let directory: string;
let storage: Storage;
let nowMs = 0;

beforeEach(async () => {
  sent = 0;
  directory = mkdtempSync(join(tmpdir(), "caxton-leadership-"));
  storage = await openEmbeddedStorage({ directory, sizeBytesMax: 16 * 1024 * 1024 });
});

afterEach(async () => {
  await storage.close();
  rmSync(directory, { recursive: true });
});

/** Number of messages that the node has sent. */
let sent = 0;

async function joinAlone(self: string, voters: readonly string[]): Promise<Leadership> {
  await storage.records.put(
    "cluster/voters",
    Buffer.from(JSON.stringify({ version: 3, ids: voters })),
    0,
  );
  return Leadership.join({
    self,
    storage,
    directory: join(directory, "cluster"),
    clock: { wallMs: () => nowMs, monotonicMs: () => nowMs },
    random: new SeededRandom(1),
    log: pino({ level: "silent" }),
    slownessMs: () => 0,
    tableTerm: TABLE_TERM,
    post: () => sent++,
  });
}

/** Lets time pass for the only living node. */
async function run(node: Leadership, self: string, durationMs: number): Promise<void> {
  for (const endMs = nowMs + durationMs; nowMs < endMs; nowMs += 100) {
    node.tick();
    await node.adjustVoters({ staying: [self], leaving: [] });
  }
}

test("a new node leads when all voters are gone, but not while one of them may return", async () => {
  const node = await joinAlone("new", ["a", "b", "c"]);
  await run(node, "new", 9000);
  expect(node.leader).toBeUndefined();
  await run(node, "new", 5000);
  expect([node.leader, node.votingIds]).toEqual(["new", ["new"]]);
});

test.each([
  ["newer", { term: 90, votedFor: "b", votersVersion: 7 }],
  ["older", { term: 2, votedFor: "b", votersVersion: 1 }],
])("a ballot that is %s than the storage does not prevent an election", async (_, ballot) => {
  mkdirSync(join(directory, "cluster"));
  new BallotFile(join(directory, "cluster")).save(ballot);
  const node = await joinAlone("a", ["a"]);
  await run(node, "a", 2000);
  expect(node.leader).toBe("a");
  expect(node.term).toBeGreaterThan(TABLE_TERM);
});

/** Puts a folder in the place of the temporary file. This has the same effect as a full disk. */
function preventNewFiles(): string {
  const obstacle = join(directory, "cluster/ballot.tmp");
  mkdirSync(obstacle, { recursive: true });
  return obstacle;
}

test("a node that has voted before can vote while its disk is full", async () => {
  const ballot = { term: 2, votedFor: "a", votersVersion: 1 };
  mkdirSync(join(directory, "cluster"));
  new BallotFile(join(directory, "cluster")).save(ballot);
  preventNewFiles();
  const node = await joinAlone("a", ["a"]);
  await run(node, "a", 2000);
  expect(node.leader).toBe("a");
});

test("sends nothing until its ballot is written", async () => {
  const obstacle = preventNewFiles();
  const node = await joinAlone("a", ["a"]);
  await run(node, "a", 2000);
  expect(sent).toBe(0);
  rmdirSync(obstacle);
  await run(node, "a", 200);
  expect(sent).toBeGreaterThan(0);
});
