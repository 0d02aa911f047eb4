/** A cancellation follows three levels of asks across three nodes. */
import { expect, onTestFinished, test } from "vitest";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
import { CANCELLED, Jobs } from "../support/cancelled-jobs.ts";
import { TestCluster } from "../support/cluster.ts";
import { clientOf, REPEATING, spreadOver } from "./clients.ts";

const IDS = ["a", "b", "c"];

test("each level compensates once, also if a node is killed in the middle", async () => {
  const cluster = await TestCluster.start(IDS, ["egress.allowedAddresses=127.0.0.1"]);
  onTestFinished(() => cluster.dispose());
  const client = clientOf(cluster.node("a"), REPEATING);
  const jobs = new Jobs({ client }, "typescript");
  const { server } = jobs;
  await server.start();
  onTestFinished(() => server.stop());
  await jobs.deploy("job");
  const { partitions } = await spreadOver(client, IDS);
  const ownerOf = (key: string): string =>
    partitions[partitionOf(hashAddressText(`default/job/${key}`), partitions.length)]!.owner;
  const on = (node: string, name: string, suffix = ""): string =>
    ownerOf(name + suffix) === node ? name : on(node, `${name}${name.length}`, suffix);
  // The killed node has each of the levels in some job.
  const [calm, ...killed] = ["acb", "abc", "bca", "cab"].map(([lead, ...below]) => {
    const name = on(lead!, lead! + below.join(""), "-lead");
    return { name, text: ["chain", name, 2, ...below.map((id) => on(id, name + id))].join(" ") };
  });

  expect(await jobs.cancelled(calm!.text)).toMatchObject(CANCELLED);
  await jobs.expectUndone(calm!.name, 3);
  expect(server.calls(`hang/${calm!.name}`)).toHaveLength(1);

  const names = killed.map(({ name }) => name);
  const results = killed.map(({ text }) => jobs.start(text));
  for (const name of names) await server.called(`hang/${name}`);
  const outcomes = await Promise.all(names.map((name) => jobs.cancel(name)));
  await cluster.kill("b");
  expect(outcomes).toEqual(names.map(() => CancelOutcome.STOPPING));
  expect(await Promise.all(results)).toMatchObject(names.map(() => CANCELLED));
  for (const name of names) await jobs.expectUndone(name, 3);
  expect(await jobs.deadLetters()).toEqual([]);
}, 120_000);
