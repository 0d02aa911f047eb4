/**
 * The nats-servers of three machines form a cluster by themselves. Only one machine runs a node here.
 * test/cluster-cases/own-servers.test.ts has three full nodes.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { afterAll, afterEach, expect, test } from "vitest";
import { EXIT } from "../../../src/base/exit-codes.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { connectionOptions, connectNats } from "../../../src/storage/jetstream/client/connect.ts";
import { passwordLogin } from "../../../src/storage/jetstream/client/nats-login.ts";
import { joinCluster } from "../../../src/storage/jetstream/membership/join-cluster.ts";
import { openClusterCertificate } from "../../../src/storage/jetstream/nats-server/cluster-certificate.ts";
import { membershipOf } from "../../../src/storage/jetstream/nats-server/cluster-membership.ts";
import { findNatsServer } from "../../../src/storage/jetstream/nats-server/find-nats-server.ts";
import { reservePort } from "../../support/ports.ts";
import { ManagedNatsServer } from "../../../src/storage/jetstream/nats-server/managed-server.ts";
import { type Certificate, makeCertificate } from "../../support/certificates.ts";
import {
  LAUNCHER,
  runServerToItsEnd,
  type ServerOptions,
  type ServerProcess,
  startServerProcess,
} from "../../support/server.ts";
import { bytes, fixtureModule, manifest, Wire } from "../../support/wire.ts";
import { commandOf, listeningLog, removeFolders, temporaryFolder } from "./support.ts";

const SOON = { timeout: 30_000, interval: 50 };
const RECEIVER = "default/adder/cluster";
/** Each stands for a machine, so all use the same ports. */
const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"] as const;
type Host = (typeof HOSTS)[number];

const opened: { stop(): Promise<unknown> }[] = [];

afterEach(async () => {
  for (const each of opened.splice(0).reverse()) await each.stop();
});
afterAll(removeFolders);

interface Machine {
  readonly directory: string;
  readonly sets: readonly string[];
}

/** With a certificate, all connections of the machines use TLS. */
async function threeMachines(certificate?: Certificate): Promise<Record<Host, Machine>> {
  const [port, clientPort] = [await reservePort(), await reservePort()];
  const machineOf = (host: Host): Machine => {
    const directory = temporaryFolder();
    const sets = [
      "storage.engine=jetstream",
      `storage.directory=${directory}`,
      `storage.nats.port=${clientPort}`,
      `cluster.peers=${HOSTS.join()}`,
      `cluster.host=${host}`,
      `cluster.port=${port}`,
      // Only one node uses the data here.
      "cluster.enabled=false",
      `node.id=n${host.at(-1)!}`,
      ...(certificate === undefined ? [] : tlsSets(certificate)),
    ];
    return { directory, sets };
  };
  return Object.fromEntries(HOSTS.map((host) => [host, machineOf(host)])) as Record<Host, Machine>;
}

function tlsSets({ certFile, keyFile }: Certificate): string[] {
  // The certificate signs itself.
  const files = { cert: certFile, key: keyFile, ca: certFile };
  return Object.entries(files).map(([name, file]) => `cluster.tls.${name}=${file}`);
}

/** Starts the nats-server of a node without the node. By default, waits until it is a member. */
async function startServer(
  { sets }: Machine,
  { secret = "", isJoining = true } = {},
): Promise<ManagedNatsServer> {
  const config = loadConfig({ sets });
  const { log } = listeningLog();
  const certificate = await openClusterCertificate(config.cluster, log);
  const membership = membershipOf(config, { CAXTON_CLUSTER_SECRET: secret }, certificate);
  const { directory, nats } = config.storage;
  const binary = await findNatsServer(process.env);
  const options = { directory, binary, nats, clientPassword: undefined, log, aloneSMax: 0 };
  const login = passwordLogin("caxton", membership.cluster.nodePassword, certificate?.paths.ca);
  const target = { login, name: "test", cluster: "default" };
  const server = isJoining
    ? await joinCluster({ membership, server: options, target })
    : await ManagedNatsServer.start({
        ...options,
        cluster: { ...membership.cluster, stage: "member" },
      });
  opened.push(server);
  certificate?.stop();
  return server;
}

async function startNode(options: ServerOptions): Promise<{ node: ServerProcess; wire: Wire }> {
  const node = await startServerProcess(options);
  const wire = new Wire(node.endpoint);
  const stop = async (): Promise<void> => {
    wire.close();
    await node.dispose();
  };
  opened.push({ stop });
  return { node, wire };
}

/** Returns the pid of the nats-server that the node has started or adopted. */
function natsPid(node: ServerProcess, did: "started" | "adopted"): number {
  const line = node.log().find(({ msg }) => msg === `${did} the node's nats-server`);
  return line!["pid"] as number;
}

interface StreamInfo {
  readonly cluster?: { readonly replicas?: readonly { readonly current: boolean }[] };
}

/** Returns true if the two followers have all messages of the stream. */
async function areCurrent(connection: NatsConnection, stream: string): Promise<boolean> {
  const answer = await connection.request(`$JS.API.STREAM.INFO.${stream}`, "", { timeout: 5000 });
  const replicas = answer.json<StreamInfo>().cluster?.replicas ?? [];
  return replicas.length === 2 && replicas.every(({ current }) => current);
}

async function connectTo(
  { address, password }: Pick<ManagedNatsServer, "address" | "password">,
  caFile: string,
): Promise<NatsConnection> {
  const login = passwordLogin("caxton", password, caFile);
  const target = { servers: [address], login, name: "test", cluster: "default" };
  const link = await connectNats(target, listeningLog().log);
  opened.push({ stop: () => link.close() });
  return link.connection;
}

test("three servers replicate a node's data over TLS, and survive the loss of a server, a disk or the node", async () => {
  const folder = temporaryFolder();
  const names = HOSTS.map((host) => `IP:${host}`).join();
  const certificate = makeCertificate(folder, "cluster", { names });
  const machines = await threeMachines(certificate);
  const [first, second, third] = HOSTS;
  // An attempt of an earlier version with a wrong list of nodes must not matter.
  for (const { directory, sets } of Object.values(machines)) {
    const mistaken = [...sets, `cluster.peers=${HOSTS.join()},127.0.0.4`];
    await (await startServer({ directory, sets: mistaken }, { isJoining: false })).stop();
  }
  const starting = startNode(machines[first]);
  const servers = await Promise.all([second, third].map((host) => startServer(machines[host])));
  const { node, wire } = await starting;
  await wire.deploy(manifest("adder"), fixtureModule("adder"));
  let sent = 0;
  const add = async (to: Wire): Promise<void> => {
    const id = `add-${sent++}`;
    await to.send({ receiver: RECEIVER, id, contentType: "text/plain", content: bytes("1") });
  };

  for (const [i, machine] of [machines[second], machines[third]].entries()) {
    await add(wire);
    await servers[i]!.stop();
    await add(wire);
    // The second server returns with its old data, the third with none.
    if (i === 1) rmSync(machine.directory, { recursive: true });
    const server = await startServer(machine);
    const connection = await connectTo(server, certificate.certFile);
    await expect.poll(() => areCurrent(connection, "CAXTON_default_LOG_0"), SOON).toBe(true);
  }

  const renewed = makeCertificate(folder, "renewed", { names });
  copyFileSync(renewed.keyFile, certificate.keyFile);
  copyFileSync(renewed.certFile, certificate.certFile);
  const { password, port } = servers[0]!;
  const own = { address: `${first}:${port}`, password };
  const isRenewed = (): Promise<boolean> =>
    connectTo(own, renewed.certFile).then(
      () => true,
      () => false,
    );
  await expect.poll(isRenewed, SOON).toBe(true);

  const pid = natsPid(node, "started");
  await node.kill("SIGKILL");
  expect(commandOf(pid)).not.toEqual([]);
  // Another node answers the logins at a server whose node is down.
  const login = passwordLogin("client", "", certificate.certFile);
  const target = { servers: [own.address], login, name: "test", cluster: "default" };
  const logIn = async () => (await connect(connectionOptions(target, false))).close();
  await expect.poll(() => logIn().catch(String), SOON).toBeUndefined();
  const next = await startNode(machines[first]);
  expect(natsPid(next.node, "adopted")).toBe(pid);
  await add(next.wire);
  expect(await next.wire.askText(RECEIVER, "0")).toMatch(new RegExp(`^${sent} `));
  await next.node.kill("SIGTERM");
  expect(commandOf(pid)).toEqual([]);
});

test("a new cluster continues with the data of a single node", async () => {
  const source = temporaryFolder();
  const alone = await startNode({ directory: source, sets: [] });
  await alone.wire.deploy(manifest("adder"), fixtureModule("adder"));
  await alone.wire.askText(RECEIVER, "5");
  await alone.node.kill("SIGTERM");
  const machines = await threeMachines();
  const [first, ...others] = HOSTS;
  const setsOf = (sets: readonly string[]): string[] => sets.flatMap((set) => ["--set", set]);
  const serving = others.map((host) => {
    const args = ["storage", "serve", ...setsOf(machines[host].sets)];
    const server = spawn(LAUNCHER, args, { stdio: "ignore" });
    const ended = once(server, "close");
    const stop = async (): Promise<unknown[]> => {
      server.kill("SIGTERM");
      return ended;
    };
    opened.push({ stop });
    return stop;
  });
  const { directory, sets } = machines[first];
  const target = ["--from", "embedded", "--to", "jetstream", "--to-directory", directory];
  const settings = setsOf([...sets, `storage.directory=${source}`]);
  const copied = await promisify(execFile)(LAUNCHER, ["storage", "copy", ...target, ...settings]);
  expect(copied).toMatchObject({ stdout: expect.stringMatching(/^Copied and compared 4 /) });
  for (const stop of serving) expect(await stop()).toEqual([EXIT.ok, null]);

  const starting = startNode(machines[first]);
  const servers: ManagedNatsServer[] = [];
  for (const host of others) servers.push(await startServer(machines[host]));
  expect(await (await starting).wire.askText(RECEIVER, "0")).toMatch(/^5 /);

  // A machine that replaces another one needs its id.
  await servers[1]!.stop();
  const replaced = [...machines[others[1]].sets, `storage.directory=${temporaryFolder()}`];
  const { stderr } = await runServerToItsEnd({ sets: [...replaced, "node.id=other"] });
  expect(stderr).toContain("other is new, but the 3 addresses in cluster.peers belong to n");
});

test("a node waits for the servers of the others, says what they lack, and can be stopped meanwhile", async () => {
  const machines = await threeMachines();
  const [first, second, third] = HOSTS;
  await startServer(machines[second], { secret: "another secret", isJoining: false });
  const { stderr } = await runServerToItsEnd(machines[first], /waiting for/);
  const lines = stderr.split("\n").filter((line) => line.startsWith("{"));
  const log = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
  const port = machines[first].sets.find((set) => set.startsWith("cluster.port="))!.split("=")[1]!;
  expect(log).toContainEqual(
    expect.objectContaining({
      level: 50,
      msg: "waiting for 2 of 3 NATS servers",
      missing: {
        [`${second}:${port}`]: "has another cluster secret, or another storage.nats.cluster",
        [`${third}:${port}`]: "ECONNREFUSED",
      },
    }),
  );
  expect(existsSync(join(machines[first].directory, "nats/nats-server.pid"))).toBe(false);
});

test("a node that loses the other servers in the middle of its start waits for them", async () => {
  const machines = await threeMachines();
  const [first, ...others] = HOSTS;
  const paused = Promise.withResolvers<ChildProcess>();
  const waiting = Promise.withResolvers<undefined>();
  let isPaused = false;
  const starting = startNode({
    ...machines[first],
    logged: (line, node) => {
      if (isPaused && line.includes("waiting for 2 of 3")) waiting.resolve(undefined);
      if (!/"name":"storage".*stage started/.test(line)) return;
      isPaused = node.kill("SIGSTOP");
      paused.resolve(node);
    },
  });
  const servers = await Promise.all(others.map((host) => startServer(machines[host])));
  const node = await paused.promise;
  for (const server of servers) await server.stop();
  node.kill("SIGCONT");
  await Promise.race([waiting.promise, starting]);
  await startServer(machines[others[0]]);
  await startServer(machines[others[1]]);
  const { wire } = await starting;
  // On a slow machine, the node may have started before it was paused. It then refuses calls until the servers are back.
  await expect.poll(() => wire.deploy(manifest("adder"), fixtureModule("adder"))).toBeDefined();
  expect(await wire.askText(RECEIVER, "5")).toMatch(/^5 /);
});
