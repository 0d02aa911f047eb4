import { expect, test } from "vitest";
import { missingEntries } from "../../../../src/control/agents/agent-entries.ts";
import { type AgentRecord, writeAgent } from "../../../../src/actors/agent/agent-records.ts";
import { tombstoneIdOf, tombstonesIn } from "../../../../src/actors/log/tombstones.ts";
import type { AgentShareInfo } from "../../../../src/actors/partition/query-protocol.ts";
import { logPosition } from "../../../../src/actors/partition/state/turn-index.ts";
import { fitRecords } from "../../../../src/backup/restore/fit-records.ts";
import { fitTombstones } from "../../../../src/backup/restore/fit-tombstones.ts";
import { addLaterErasures, listedIds } from "../../../../src/backup/restore/later-erasures.ts";
import type { LoggedAgent, PossibleEnd } from "../../../../src/backup/restore/partition-ends.ts";
import { decodeJson, encodeJson } from "../../../../src/storage/index.ts";

function record(revision: number, others: Partial<AgentRecord> = {}): AgentRecord {
  return {
    ...{
      namespace: "default",
      name: "cart",
      revision,
      generation: revision * 10,
      resetMemory: false,
    },
    ...{
      deployedAtMs: revision,
      status: "running",
      reason: undefined,
      language: "typescript",
      moduleBytes: 1,
    },
    ...others,
  };
}

function share(revision: number): LoggedAgent {
  return { revision, generation: revision * 10, suspended: undefined, flags: undefined };
}

function partitionsWith(shares: (LoggedAgent | undefined)[], namespaceGeneration = 0) {
  return shares.map((each) => {
    const agents = new Map(each && [["default/cart", each]]);
    return {
      end: { frameNo: 7, dependencies: { agents, namespaceGeneration } } as unknown as PossibleEnd,
    };
  });
}

function fitted(shares: (LoggedAgent | undefined)[], ...forms: (AgentRecord | undefined)[]) {
  const listings = forms.map(
    (form) => new Map(form && [["agents/default/cart", writeAgent(form)]]),
  );
  return fitRecords(partitionsWith(shares), listings).agents[0];
}

test("leaves a node nothing to do about changes from after the cut", () => {
  const flags = { generation: 5, rules: [] };
  const later = record(2, { resetMemory: true, status: "suspended", flags });
  for (const forms of [[later, record(1)], [later], [record(1, { status: "suspended", flags })]]) {
    const found = fitted([share(1), share(1)], ...forms)!;
    expect(found).toMatchObject({ revision: 1, resetMemory: false });
    expect(missingEntries(found, "default/cart", share(1) as unknown as AgentShareInfo)).toEqual(
      [],
    );
  }
});

test("keeps a deployment that has reached one partition, also if the records lack it", () => {
  expect(fitted([share(1), share(2)], record(2), record(1))).toMatchObject({ revision: 2 });
  expect(fitted([share(2), share(1)], record(1))).toMatchObject({ revision: 2, generation: 20 });
});

test("keeps an agent that was deleted after the cut, and drops one that was created after it", () => {
  expect(fitted([share(1), share(1)], undefined, record(1))).toMatchObject({ revision: 1 });
  expect(fitted([undefined, share(1)], undefined, record(1))).toBeUndefined();
  expect(fitted([undefined, undefined], record(1))).toBeUndefined();
});

test("takes the namespaces of the cut, and moves cursors of events back to it", () => {
  const listing = (generation: number) =>
    new Map([
      ["namespaces", encodeJson({ generation })],
      ["events/nats/0", encodeJson({ frame: 9 })],
      ["history/00000", encodeJson({})],
    ]);
  const { records } = fitRecords(partitionsWith([undefined], 3), [listing(4), listing(3)]);
  expect([...records].map(([key, value]) => [key, decodeJson(value)])).toEqual([
    ["namespaces", { generation: 3 }],
    ["events/nats/0", { frame: 7 }],
  ]);
});

function recordOf(name: string, tombstone: object): [string, Uint8Array] {
  const id = tombstoneIdOf(name);
  return [`erasure/marks/${id.slice(0, 2)}`, encodeJson({ [id]: tombstone })];
}

test("takes the tombstones of erasures before the cut's frames from later records", () => {
  const inFrame = (frameNo: number) => ({ atMs: 5, positions: { 0: logPosition(frameNo, 9) } });
  const listing = new Map([recordOf("a/b/old", inFrame(2)), recordOf("a/b/later", inFrame(8))]);
  const records = new Map<string, Uint8Array>();
  fitTombstones(records, [listing], [], [7]);
  expect([...tombstonesIn(records)]).toEqual([[tombstoneIdOf("a/b/old"), inFrame(2)]]);
});

test("takes a name off the list of a paused server that has erased it again", () => {
  const records = new Map([
    ["node/pause", encodeJson({ atMs: 100 })],
    ["restore/erasures/0", encodeJson(["a/b/again", "a/b/earlier", "a/b/never"])],
    recordOf("a/b/again", { atMs: 101, positions: {} }),
    recordOf("a/b/earlier", { atMs: 99, positions: {} }),
  ]);
  addLaterErasures(records, ["a/b/new"]);
  expect([...listedIds(records)]).toEqual(
    ["a/b/earlier", "a/b/never", "a/b/new"].map(tombstoneIdOf),
  );
  expect(tombstonesIn(records).get(tombstoneIdOf("a/b/again"))).toMatchObject({ isRepeat: true });
});
