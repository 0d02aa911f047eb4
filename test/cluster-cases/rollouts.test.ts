/** Three nodes under load roll out a version that fails one message in five, and then a good one. */
import { expect, onTestFinished, test } from "vitest";
import { isInCanary } from "../../src/actors/agent/canary.ts";
import { hashAddressText } from "../../src/actors/message/address.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { deployTally, TallyLoad } from "../support/tally.ts";
import { clientOf, REPEATING, spreadOver } from "./clients.ts";

const IDS = ["a", "b", "c"];
const KEYS = 200;
const FIRST_PERCENT = 10;
/** No step has a hold, so only the evidence keeps a version from the next one. */
const upgrade = {
  steps: [FIRST_PERCENT, 50].map((percent) => ({ percent, holdMs: 0 })),
  rollbackIf: { failedPercentAbove: 1, messagesMin: 100 },
};

test.each(["the leader", "the node that drives it"])(
  "a bad version stays within its first step and is rolled back, while %s is killed",
  async (victim) => {
    const cluster = await TestCluster.start(IDS);
    onTestFinished(() => cluster.dispose());
    const endpoint = IDS.map((id) => cluster.node(id).server.endpoint).join(",");
    const client = clientOf(cluster.node("a"), { ...REPEATING, endpoint });
    await deployTally(client, "tally", { label: "A" });
    const { leader, partitions } = await spreadOver(client, IDS);
    const load = new TallyLoad(client, "tally", KEYS);
    const labels = async () => [...new Set(await load.round())];
    const ending = () =>
      load.during(
        runCommand(["rollout", "status", "tally", "--wait"], { CAXTON_ENDPOINT: endpoint }),
      );
    await load.round();

    await deployTally(client, "tally", { label: "bad", isFaulty: true, spec: { upgrade } });
    const killed = victim === "the leader" ? leader : partitions[0]!.owner;
    await Promise.all([load.round(), cluster.kill(killed)]);
    expect(await ending()).toMatchObject({
      code: 5,
      stderr: expect.stringContaining("rolled back"),
    });

    const { rollout } = await client.releases.getRollout({ namespace: "default", name: "tally" });
    expect(rollout).toMatchObject({ state: "rolled-back", step: 1 });
    await expect.poll(labels).toEqual(["A"]);
    const reached = [...load.reached.get("bad")!];
    // The id of the bad revision chooses the keys. It is 2, unless the client has had to retry a deployment.
    const isInFirstStep = (id: number) =>
      reached.every((key) =>
        isInCanary(hashAddressText(`default/tally/${key}`), id, FIRST_PERCENT),
      );
    expect([2, 3, 4, 5].filter(isInFirstStep)).toHaveLength(1);
    expect(reached.length / KEYS).toBeCloseTo(FIRST_PERCENT / 100, 1);

    await deployTally(client, "tally", { label: "B", spec: { upgrade } });
    expect(await ending()).toMatchObject({ code: 0 });
    await expect.poll(labels).toEqual(["B"]);
  },
);
