import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { bytes, fixtureModule, manifest, Wire } from "../support/wire.ts";
import { type Engine, type Report, runCampaign } from "./campaign.ts";
import { balanceOf } from "./ledger.ts";

/** Kills at the points of the engine and at some of those that all engines have. 'npm run crash' kills at all points. */
const KILLS = { embedded: 8, jetstream: 3 } as const;
const IN_FLIGHT_MIN = 50;
const KILLS_MORE = 2;

test.for(["embedded", "jetstream"] as const)(
  "kills under load lose, double and reorder nothing: %s",
  async (storage, { signal }) => {
    const reports = [await checkedCampaign(storage, KILLS[storage], 1)];
    expect(new Set(reports[0]!.kills.map((kill) => kill.point)).size).toBe(KILLS[storage]);
    // The seed chooses the points, but what a kill interrupts also depends on the speed of the machine.
    for (let missing; (missing = situationsMissing(storage, reports)).length > 0;) {
      signal.throwIfAborted();
      console.log(`More kills, because these have not come up yet: ${missing.join(", ")}`);
      reports.push(await checkedCampaign(storage, KILLS_MORE, reports.length + 1));
    }
  },
);

async function checkedCampaign(storage: Engine, kills: number, seed: number): Promise<Report> {
  console.log(`node scripts/crash.ts --kills ${kills} --seed ${seed} --storage ${storage}`);
  const report = await runCampaign({ storage, kills, seed, killed: () => undefined });
  expect(report).toMatchObject({
    answered: report.requests,
    lost: 0,
    doubled: 0,
    strays: 0,
    deadLetters: 0,
    deploysLost: 0,
    orderFaults: [],
  });
  expect(report.orders).toBeGreaterThan(0);
  expect(Math.min(...report.kills.map((kill) => kill.inFlight))).toBeGreaterThan(IN_FLIGHT_MIN);
  return report;
}

function situationsMissing(storage: Engine, reports: readonly Report[]): string[] {
  const steps = (["calls", "streams", "waits"] as const).filter((step) =>
    reports.some(({ interrupted }) => interrupted[step] > 0),
  );
  const cameUp = {
    "a repeat of an accepted request": reports.some(({ duplicates }) => duplicates > 0),
    "a kill in the middle of an await": reports.some(({ awaits }) => awaits > 0),
    "kills at two steps of an order": storage !== "embedded" || steps.length > 1,
  };
  return Object.entries(cameUp).flatMap(([situation, isSo]) => (isSo ? [] : [situation]));
}

describe("the books notice", () => {
  let server: ServerProcess;
  let wire: Wire;

  beforeAll(async () => {
    server = await startServerProcess();
    wire = new Wire(server.endpoint);
    await wire.deploy(manifest("sequence"), fixtureModule("sequence"));
  });
  afterAll(async () => {
    wire.close();
    await server.dispose();
  });

  test.each([
    ["nothing when all is well", [1, 2, 3, 4], { lost: 0, doubled: 0, strays: 0 }],
    ["what is lost", [1, 2, 4], { lost: 1, doubled: 0, strays: 1 }],
    ["what is lost at the end", [1, 2, 3], { lost: 1, doubled: 0, strays: 0 }],
    ["what is doubled", [1, 2, 2, 3, 4], { lost: 0, doubled: 1, strays: 1 }],
    ["what is out of order", [1, 3, 2, 4], { lost: 0, doubled: 0, strays: 3 }],
    ["one for another", [1, 2, 3, 3], { lost: 0, doubled: 0, strays: 1 }],
  ])("%s", async (name, numbers, balance) => {
    const stream = {
      name: name.replaceAll(" ", "-"),
      receiver: `default/sequence/${name.replaceAll(" ", "-")}`,
      sink: "default/sequence/unused",
      sent: 4,
    };
    for (const n of numbers) {
      const content = bytes(`${stream.name} ${n}`);
      await wire.ask({ receiver: stream.receiver, content });
    }
    // The messages are not forwarded in this test, so all of them count as lost at the sink.
    const { lost, doubled, strays } = await balanceOf(wire, [stream]);
    expect({ lost: lost - stream.sent, doubled, strays }).toEqual(balance);
  });
});
