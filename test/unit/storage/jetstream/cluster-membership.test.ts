/** What a node's own nats-server needs to join the others, and the data directories with which it must not. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { refuseClusterData } from "../../../../src/storage/jetstream/nats-server/cluster-mark.ts";
import {
  type Membership,
  membershipOf,
} from "../../../../src/storage/jetstream/nats-server/cluster-membership.ts";
import { temporaryDirectory } from "../support.ts";

const PEERS = "10.0.0.1,[::1]:7000,node3.example.org";

function joinThree(directory: string, secret: string, sets: readonly string[] = []): Membership {
  const own = ["storage.engine=jetstream", `cluster.peers=${PEERS}`, "node.id=n1"];
  const config = loadConfig({ sets: [...own, `storage.directory=${directory}`, ...sets] });
  return membershipOf(config, { CAXTON_CLUSTER_SECRET: secret });
}

/** Returns the code, the setting and the message of a refusal. */
function refusal(action: () => unknown): string {
  try {
    action();
  } catch (error) {
    if (!(error instanceof CaxtonError)) throw error;
    return error.findings.map(({ at, message }) => `${error.code} ${at}: ${message}`).join();
  }
  throw new Error("it was not refused");
}

test("all nodes derive the same passwords, and each secret has others", async () => {
  const [first, second] = [await temporaryDirectory(), await temporaryDirectory()];
  const one = joinThree(first, "secret");
  const two = joinThree(second, "secret", ["node.id=n2"]);
  expect(two.cluster).toEqual({ ...one.cluster, serverName: "n2" });
  expect(one.cluster.peers).toEqual(["10.0.0.1:6222", "[::1]:7000", "node3.example.org:6222"]);
  expect(one.clientAddresses).toEqual(["10.0.0.1:4222", "[::1]:4222", "node3.example.org:4222"]);
  const other = joinThree(await temporaryDirectory(), "another").cluster;
  const { serverPassword, nodePassword } = one.cluster;
  expect(
    new Set([serverPassword, nodePassword, other.serverPassword, other.nodePassword]).size,
  ).toBe(4);
});

test("a server that other machines reach needs a secret, and asks its clients for a password", async () => {
  const directory = await temporaryDirectory();
  expect(refusal(() => joinThree(directory, ""))).toBe(
    "INSECURE_BIND cluster.host: 0.0.0.0 is reachable from other machines, and the cluster has no secret",
  );
  expect(joinThree(directory, "", ["insecure=true"]).clientPassword).toBeUndefined();
  expect(joinThree(directory, "", ["cluster.host=127.0.0.1"]).clientPassword).toBeUndefined();
  expect(joinThree(directory, "secret").clientPassword).toMatch(/^[0-9a-f]{64}$/);
});

test("the secret can come from a file", async () => {
  const directory = await temporaryDirectory();
  const file = join(directory, "secret");
  const sets = [`cluster.secretFile=${file}`];
  expect(refusal(() => joinThree(directory, "", sets))).toContain(
    "INVALID_CONFIG cluster.secretFile: ENOENT",
  );
  writeFileSync(file, "\n");
  expect(refusal(() => joinThree(directory, "", sets))).toBe(
    "INVALID_CONFIG cluster.secretFile: is empty",
  );
  writeFileSync(file, "secret\n");
  expect(joinThree(directory, "", sets).cluster).toEqual(joinThree(directory, "secret").cluster);
});

test("a wrong secret can be corrected until the server has joined", async () => {
  const directory = await temporaryDirectory();
  joinThree(directory, "wrong");
  joinThree(directory, "secret").enter("member");
  expect(refusal(() => joinThree(directory, "wrong"))).toBe(
    `INVALID_CONFIG storage.directory: ${directory} holds data of another cluster, or of this cluster with another secret`,
  );
  expect(refusal(() => joinThree(directory, "secret", ["storage.nats.cluster=staging"]))).toContain(
    "holds data of another cluster",
  );
  joinThree(directory, "secret");
});

test("the server keeps its name when the node gets another id", async () => {
  const directory = await temporaryDirectory();
  joinThree(directory, "secret").enter("member");
  expect(joinThree(directory, "secret", ["node.id=n9"]).cluster.serverName).toBe("n1");
});

test("a new secret is accepted if the operator says so", async () => {
  const directory = await temporaryDirectory();
  joinThree(directory, "old").enter("member");
  const file = join(directory, "nats/cluster");
  writeFileSync(file, readFileSync(file, "utf8").replace(/^key .*/m, "key new"));
  joinThree(directory, "new").enter("member");
  expect(refusal(() => joinThree(directory, "old"))).toContain("another cluster");
});

test("data of a lone server does not join a cluster, nor the other way round", async () => {
  const alone = await temporaryDirectory();
  refuseClusterData(alone);
  mkdirSync(join(alone, "nats/jetstream"), { recursive: true });
  expect(refusal(() => joinThree(alone, "secret"))).toBe(
    `INVALID_CONFIG cluster.peers: is set, but ${alone} holds data of a nats-server without cluster`,
  );
  const joined = await temporaryDirectory();
  const { enter } = joinThree(joined, "secret");
  refuseClusterData(joined);
  enter("member");
  expect(refusal(() => refuseClusterData(joined))).toBe(
    `INVALID_CONFIG cluster.peers: is empty, but ${joined} holds data of a cluster`,
  );
});

test("a server has the stage that it has entered last, and is empty again without its data", async () => {
  const directory = await temporaryDirectory();
  const stageNow = (): string => joinThree(directory, "secret").cluster.stage;
  expect(stageNow()).toBe("empty");
  for (const stage of ["founding", "filling", "member"] as const) {
    joinThree(directory, "secret").enter(stage);
    expect(stageNow()).toBe(stage);
  }
  rmSync(join(directory, "nats/jetstream"), { recursive: true });
  expect(stageNow()).toBe("empty");
});

test("a wrong id can be corrected until the server has joined", async () => {
  const directory = await temporaryDirectory();
  joinThree(directory, "secret", ["node.id=wrong"]);
  expect(joinThree(directory, "secret").cluster.serverName).toBe("n1");
});
