import { expect, test } from "vitest";
import {
  consistentCut,
  type MessageNumbers,
} from "../../../../src/backup/restore/consistent-cut.ts";
import { SeededRandom } from "../../../../src/base/random.ts";

const PARTITIONS = [0, 1, 2];

type Log = { sent: number[]; accepted: number[]; acknowledged: number[] }[];

/** Runs partitions that send, accept and acknowledge at random. Then each log loses a part of its start and of its end. */
function randomLogs(random: SeededRandom): Log[] {
  const logs: Log[] = PARTITIONS.map(() => [
    { sent: [0, 0, 0], accepted: [0, 0, 0], acknowledged: [0, 0, 0] },
  ]);
  for (let step = 0; step < 24; step++) {
    const own = random.below(3);
    const next = structuredClone(logs[own]!.at(-1)!);
    for (const other of PARTITIONS.filter((each) => each !== own)) {
      const { sent, accepted } = logs[other]!.at(-1)!;
      next.sent[other]! += random.below(2);
      if (random.chance(0.6)) next.accepted[other] = sent[own]!;
      if (random.chance(0.2)) next.acknowledged[other] = accepted[own]!;
    }
    logs[own]!.push(next);
  }
  return logs.map((log) => log.slice(random.below(4), log.length - random.below(3)));
}

function isConsistent(ends: readonly MessageNumbers[]): boolean {
  return PARTITIONS.every((from) =>
    PARTITIONS.every((to) => {
      const accepted = ends[to]!.accepted[from]!;
      return ends[from]!.acknowledged[to]! <= accepted && accepted <= ends[from]!.sent[to]!;
    }),
  );
}

test("chooses the earliest consistent cut that has all it can have of the wanted frames", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 300; seed++) {
    const random = new SeededRandom(seed);
    const logs = randomLogs(random);
    const wanted = logs.map(({ length }) => random.below(Math.max(1, length)));
    const all = logs
      .reduce<number[][]>(
        (cuts, log) => cuts.flatMap((cut) => log.map((_, end) => [...cut, end])),
        [[]],
      )
      .filter((cut) => isConsistent(cut.map((end, partition) => logs[partition]![end]!)));
    const reachable = wanted.map((end, p) => Math.min(end, Math.max(...all.map((cut) => cut[p]!))));
    const enough = all.filter((cut) => cut.every((end, p) => end >= reachable[p]!));
    const earliest = PARTITIONS.map((p) => Math.min(...enough.map((cut) => cut[p]!)));
    const expected = all.length === 0 ? undefined : earliest;
    expect(consistentCut(logs, wanted), `seed ${seed}`).toEqual(expected);
    if (expected === undefined) seen.add("none");
    if (expected?.some((end, p) => end > wanted[p]!) === true) seen.add("extended");
    if (expected?.some((end, p) => end < wanted[p]!) === true) seen.add("shrunk");
  }
  expect([...seen].sort()).toEqual(["extended", "none", "shrunk"]);
});
