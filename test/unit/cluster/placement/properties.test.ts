import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { plan } from "../../../../src/cluster/placement/plan.ts";
import type {
  PlacementMember,
  PlacementSettings,
  PlacementTable,
} from "../../../../src/cluster/placement/plan.ts";
import { membersOf, settle } from "./cluster.ts";
import type { TestNode } from "./cluster.ts";

const IDS = ["a", "b", "c", "d", "e", "f", "g"];

/** Some plans with the same nodes, while only some of the standbys catch up. */
interface Phase {
  readonly nodes: readonly TestNode[];
  readonly plans: number;
  readonly hasCaughtUp: (id: string, partition: number) => boolean;
}

interface Step {
  readonly members: readonly PlacementMember[];
  readonly before: PlacementTable | undefined;
  readonly after: PlacementTable;
}

const anySettings = fc.record<PlacementSettings>({
  partitions: fc.integer({ min: 1, max: 24 }),
  standbys: fc.integer({ min: 0, max: 3 }),
  movesMax: fc.integer({ min: 1, max: 6 }),
  mode: fc.constantFrom("distributed", "distributed", "active-passive"),
  leader: fc.constantFrom("a", "b"),
});
const distributedSettings = anySettings.map((settings): PlacementSettings => ({
  ...settings,
  mode: "distributed",
}));
const anyNode = (id: string) =>
  fc.record<TestNode>({
    id: fc.constant(id),
    zone: fc.constantFrom(undefined, "east", "west"),
    state: fc.constantFrom("alive", "alive", "alive", "draining", "dead"),
  });
const anyNodes = fc
  .tuple(...IDS.map(anyNode))
  .filter((nodes) => nodes.some(({ state }) => state === "alive"));
const anyHistory = fc.array(
  fc.record<Phase>({
    nodes: anyNodes,
    plans: fc.integer({ min: 1, max: 4 }),
    hasCaughtUp: fc.func(fc.boolean()),
  }),
  { maxLength: 4 },
);

function play(history: readonly Phase[], settings: PlacementSettings): Step[] {
  const steps: Step[] = [];
  for (const { nodes, plans, hasCaughtUp } of history) {
    for (let i = 0; i < plans; i++) {
      const before = steps.at(-1)?.after;
      const members = membersOf(nodes, before, hasCaughtUp);
      steps.push({ members, before, after: plan(members, before, settings) });
    }
  }
  return steps;
}

function checkPlans(check: (step: Step, settings: PlacementSettings) => void): Promise<void> {
  const property = fc.property(anyHistory, anySettings, (history, settings) => {
    for (const step of play(history, settings)) check(step, settings);
  });
  return fc.assert(property);
}

/** Returns the partitions whose owner differs, with the old and the new owner. */
function movesBetween(before: PlacementTable | undefined, after: PlacementTable) {
  const partitions = before?.partitions ?? [];
  const moves = partitions.map(({ owner }, id) => ({
    id,
    from: owner!,
    to: after.partitions[id]!.owner!,
  }));
  return moves.filter(({ from, to }) => from !== to);
}

/** Returns the number of partitions that each node owns. */
function loadsOf(table: PlacementTable, nodes: readonly TestNode[]): number[] {
  return nodes.map(({ id }) => table.partitions.filter(({ owner }) => owner === id).length);
}

function spreadOf(loads: readonly number[]): number {
  return Math.max(...loads) - Math.min(...loads);
}

describe("each plan", () => {
  test("gives each partition a living owner, and other living nodes as standbys", async () => {
    await checkPlans(({ members, after }) => {
      const living = members.filter(({ state }) => state !== "dead").map(({ id }) => id);
      for (const { owner, nextOwner, standbys } of after.partitions) {
        const nodes = [owner, ...standbys];
        expect(living).toEqual(expect.arrayContaining(nodes));
        expect(new Set(nodes).size).toBe(nodes.length);
        if (nextOwner !== undefined) expect(standbys).toContain(nextOwner);
      }
    });
  });

  test("moves few partitions from living owners, and only to standbys that have caught up", async () => {
    await checkPlans(({ members, before, after }, { movesMax }) => {
      const byId = new Map(members.map((member) => [member.id, member]));
      const moves = movesBetween(before, after);
      const planned = moves.filter(({ from }) => byId.get(from)!.state !== "dead");
      expect(planned.length).toBeLessThanOrEqual(movesMax);
      for (const { id, to } of planned) expect(byId.get(to)!.caughtUp).toContain(id);
    });
  });

  test("replaces a dead owner by a standby that has caught up, if there is one", async () => {
    await checkPlans(({ members, before, after }) => {
      const living = members.filter(({ state }) => state !== "dead");
      for (const { id, from, to } of movesBetween(before, after)) {
        if (living.some((node) => node.id === from)) continue;
        const ready = living.filter(({ caughtUp }) => caughtUp.has(id)).map((node) => node.id);
        if (ready.length > 0) expect(ready).toContain(to);
      }
    });
  });

  test("raises the version if the table changes, and else returns the same table", async () => {
    await checkPlans(({ before, after }) => {
      if (after === before) return;
      expect(after.version).toBe((before?.version ?? 0) + 1);
      expect(after.partitions).not.toEqual(before?.partitions);
    });
  });

  test("is the same for any order of the members", async () => {
    await checkPlans(({ members, before, after }, settings) => {
      expect(plan(members.toReversed(), before, settings)).toEqual(after);
    });
  });
});

describe("repeated plans", () => {
  test("reach a complete and balanced table in a limited number of steps", async () => {
    await fc.assert(
      fc.property(anyHistory, anyNodes, anySettings, (history, nodes, settings) => {
        const { partitions, standbys: count, movesMax, mode } = settings;
        const last = play(history, settings).at(-1)?.after;
        const tables = settle(nodes, last, settings);
        // An owner changes in two steps, and so does a standby.
        const steps = 2 * partitions * (1 + count);
        expect(tables.length).toBeLessThanOrEqual(steps / movesMax + 3);

        const table = tables.at(-1) ?? last!;
        const alive = nodes.filter(({ state }) => state === "alive");
        for (const { owner, nextOwner, standbys } of table.partitions) {
          expect(nextOwner).toBeUndefined();
          const others = alive.filter(({ id }) => id !== owner);
          expect(standbys).toHaveLength(Math.min(count, others.length));
          const { zone } = nodes.find(({ id }) => id === owner)!;
          const far = others.filter((node) => node.zone !== zone).map(({ id }) => id);
          const placedFar = standbys.filter((id) => far.includes(id));
          expect(placedFar).toHaveLength(Math.min(count, far.length));
        }
        if (mode === "distributed") expect(spreadOf(loadsOf(table, alive))).toBeLessThanOrEqual(1);
        else if (alive.some(({ id }) => id === settings.leader)) {
          expect(table.partitions.every(({ owner }) => owner === settings.leader)).toBe(true);
        }
      }),
    );
  });

  test("spread the standbys evenly if there is one zone", async () => {
    await fc.assert(
      fc.property(anyHistory, anyNodes, distributedSettings, (history, zonedNodes, settings) => {
        const nodes = zonedNodes.map(({ id, state }) => ({ id, state }));
        const last = play(history, settings).at(-1)?.after;
        const table = settle(nodes, last, settings).at(-1) ?? last!;
        const standbys = table.partitions.flatMap((partition) => partition.standbys);
        const alive = nodes.filter(({ state }) => state === "alive");
        const loads = alive.map(({ id }) => standbys.filter((standby) => standby === id).length);
        // A node can't follow its own partitions, so a difference of two sometimes remains.
        expect(spreadOf(loads)).toBeLessThanOrEqual(2);
      }),
    );
  });

  test("stop changing the table also while standbys don't catch up", async () => {
    await fc.assert(
      fc.property(anyHistory, anyNodes, anySettings, (history, nodes, settings) => {
        const last = play(history, settings).at(-1)?.after;
        expect(() => settle(nodes, last, settings, () => false)).not.toThrow();
      }),
    );
  });
});

describe("a change of one node", () => {
  const anySize = fc.integer({ min: 2, max: IDS.length });
  const aliveNodes = (count: number) =>
    IDS.slice(0, count).map((id): TestNode => ({ id, state: "alive" }));

  test("moves partitions only to the node that joins", async () => {
    await fc.assert(
      fc.property(distributedSettings, anySize, (settings, size) => {
        const nodes = aliveNodes(size);
        const before = settle(nodes.slice(1), undefined, settings).at(-1)!;
        const after = settle(nodes, before, settings).at(-1) ?? before;
        const moves = movesBetween(before, after);
        expect(moves.every(({ to }) => to === nodes[0]!.id)).toBe(true);
      }),
    );
  });

  test("moves the partitions of the node that dies, and only as many others as the balance needs", async () => {
    await fc.assert(
      fc.property(distributedSettings, anySize, (settings, size) => {
        const nodes = aliveNodes(size);
        const before = settle(nodes, undefined, settings).at(-1)!;
        const rest = nodes.slice(1);
        const members = membersOf(rest, before);
        const takenOver = plan(members, before, { ...settings, movesMax: 0 });
        expect(movesBetween(before, takenOver).every(({ from }) => from === "a")).toBe(true);

        const even = settings.partitions / rest.length;
        const loads = loadsOf(takenOver, rest);
        const excess = loads.reduce((sum, n) => sum + Math.max(0, n - Math.ceil(even)), 0);
        const lack = loads.reduce((sum, n) => sum + Math.max(0, Math.floor(even) - n), 0);
        const settled = settle(rest, takenOver, settings).at(-1) ?? takenOver;
        expect(movesBetween(takenOver, settled)).toHaveLength(Math.max(excess, lack));
      }),
    );
  });
});
