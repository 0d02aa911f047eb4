/** A node is killed at each step of a rollout and of a rollback, while clients send and an operator waits. */
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { deployTally, tallyFolder, TallyLoad } from "../support/tally.ts";

const upgrade = {
  steps: [30, 70].map((percent) => ({ percent, holdMs: 0 })),
  rollbackIf: { messagesMin: 60 },
};

test("a rollout and a rollback continue after a kill at each step", async () => {
  const first = await startServerProcess({ env: { CAXTON_FAULT_POINT: "rollout.after-verdict" } });
  onTestFinished(() => first.dispose());
  const { directory, endpoint, grpcPort } = first;
  let server: ServerProcess = first;
  onTestFinished(() => server.dispose());
  /** Starts the node again after each crash, with the next fault point. */
  const restart = async (...points: string[]): Promise<void> => {
    for (const point of points) {
      expect(await server.ended).toMatchObject({ signal: "SIGKILL" });
      const env = { CAXTON_FAULT_POINT: point };
      server = await startServerProcess({ directory, sets: [`api.grpc.port=${grpcPort}`], env });
    }
  };
  const client = connect({ endpoint, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const load = new TallyLoad(client, "tally", 40);
  const labels = async () => [...new Set(await load.round())];
  const wait = (...args: string[]) =>
    runCommand([...args, "--wait"], { CAXTON_ENDPOINT: endpoint });
  await deployTally(client, "tally", { label: "A" });
  await load.round();

  // The kills come before the second step, after it, and after the promotion.
  const folder = tallyFolder("tally", { label: "B", spec: { upgrade } });
  const restarts = restart("rollout.after-record", "rollout.after-record", "deploy.after-record");
  const [good] = await load.during(Promise.all([wait("agent", "deploy", folder), restarts]));
  expect(good).toMatchObject({ code: 0, stderr: expect.stringContaining("trying again") });
  expect(await labels()).toEqual(["B"]);

  // The kills come after the start of the rollout, and after it is taken back.
  const bad = { label: "bad", isFaulty: true, spec: { upgrade } };
  await Promise.all([deployTally(client, "tally", bad), restart("rollout.after-record")]);
  await load.during(restart("rollback.after-record"));
  expect(await wait("rollout", "status", "tally")).toMatchObject({ code: 5 });
  expect(await labels()).toEqual(["B"]);

  const agent = { namespace: "default", name: "tally" };
  const to = (await client.releases.listVersions(agent)).versions.at(-1)!.version;
  await Promise.all([client.releases.rollBackAgent({ ...agent, to }), restart("none")]);
  expect(await labels()).toEqual(["A"]);
}, 420_000);
