/** The cluster, actor and clients of one behaviour, and steps that several behaviours share. */
import { expect, onTestFinished, vi } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { decodeResumeToken } from "../../src/actors/feeds/subscriptions/resume-token.ts";
import { PARTITIONS, PATIENTLY } from "../cluster-cases/clients.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import type { Client, Connection, Running } from "./driver.ts";
import type { SecureCluster } from "./secure-cluster.ts";

export interface Scene extends SecureCluster {
  /** A name that no other behaviour or language has. */
  readonly name: string;
  /** An actor of the agent `counter` that has had no message. More of them begin with this address. */
  readonly to: string;
  readonly folder: string;
  /** Makes a client of the library under test. By default it has the token, and calls the nodes in order. */
  readonly connect: (options?: Partial<Connection>) => Promise<Client>;
}

export type Behaviours = Readonly<Record<string, (scene: Scene) => Promise<void>>>;

export const range = (count: number): number[] => [...Array(count).keys()];

export async function countOf({ admin }: Scene, actor: string): Promise<number> {
  return Number((await admin.ask(actor, "", { performative: "peek" })).text);
}

/** Starts a proxy in front of node a, until the test ends. */
export async function proxyOf({ nodes }: Scene): Promise<{ proxy: TcpProxy; endpoint: string }> {
  const proxy = await TcpProxy.start(nodes.node("a").server.grpcPort);
  onTestFinished(() => proxy.close());
  const { url } = proxy;
  return { proxy, endpoint: `https://${url}` };
}

/** Returns the endpoint of a node that has stopped. */
export async function deadEndpoint(scene: Scene): Promise<string> {
  const { proxy, endpoint } = await proxyOf(scene);
  await proxy.close();
  return endpoint;
}

async function firstEvent(running: Running<unknown>): Promise<void> {
  await Promise.race([running, vi.waitUntil(() => running.events.length > 0, PATIENTLY)]);
}

/** Resolves when the subscription has begun. */
export async function subscribed(client: Client, address: string, resumeToken?: string) {
  const running = client("subscribe", { address, ...(resumeToken && { resumeToken }) });
  await firstEvent(running);
  const texts = () => running.events.slice(1).map(({ text }) => text);
  return { running, texts };
}

/** Asks for a streamed reply, and resolves after its first part. `finish` lets the actor reply, and checks all parts. */
export async function streaming({ admin, to: gate }: Scene, client: Client, to: string) {
  // The ask spans the steps of other behaviours and a takeover, each of which may take the usual timeout.
  const timeoutMs = 10 * PATIENTLY.timeout;
  const running = client("ask", { to, text: gate, performative: "stream", parts: true, timeoutMs });
  await firstEvent(running);
  const finish = async (): Promise<void> => {
    await admin.send(gate, "open");
    const parts = range(Number((await vi.waitFor(() => running, PATIENTLY)).content));
    expect(running.events).toEqual(parts.map((n) => ({ text: `é${n}` })));
  };
  return { finish };
}

/** Resolves when the nodes b and c know of all frames that node a has now. */
export async function framesReported({ endpoints, certificate, token }: Scene): Promise<void> {
  const framesAt = async (endpoint: string): Promise<number[]> => {
    const client = connect({ endpoint, ca: certificate.cert, token });
    const events = client.subscribe({ address: "default/counter/none" });
    await events.opened.finally(() => client.close());
    const incarnation = Buffer.from(events.resumeToken, "base64url").readUInt32LE(1);
    return decodeResumeToken(events.resumeToken, PARTITIONS, incarnation).frames;
  };
  const wanted = await vi.waitFor(() => framesAt(endpoints[0]!), PATIENTLY);
  for (const endpoint of endpoints.slice(1)) {
    const behind = async () => (await framesAt(endpoint)).filter((frame, p) => frame < wanted[p]!);
    await vi.waitFor(async () => expect(await behind()).toEqual([]), PATIENTLY);
  }
}
