/**
 * The nodes that a client can call.
 *
 * Owns a gRPC client for each endpoint, and chooses the node for each call.
 * 1. All calls go to the same node until it fails, so that a call sees the effects of earlier calls at once.
 * 2. If the node is lost, the next node that can be reached takes its place.
 *
 * gRPC can do this itself for a list of IP addresses with a common certificate, but not for names. It also stays with a
 * node that answers that it can't work.
 */
import { Client, type ChannelOptions, connectivityState } from "@grpc/grpc-js";
import { setTimeout as delay } from "node:timers/promises";
import { endpointsOf, targetOf, type Trust } from "./endpoint.ts";

/** Time that a node has to accept a connection before the client tries the next node at the same time. */
const HEAD_START_MS = 250;
/** Time that the last node has to accept a connection. */
const CONNECT_TIMEOUT_MS = 5000;

export interface Node {
  readonly endpoint: string;
  readonly client: Client;
}

export interface NodesOptions extends Trust {
  readonly endpoint: string | readonly string[];
  readonly inOrder: boolean;
}

export class Nodes {
  readonly #nodes: readonly Node[];
  /** Index of the node that is called. */
  #current: number;

  constructor({ endpoint, inOrder, ...trust }: NodesOptions, channelOptions: ChannelOptions) {
    this.#nodes = endpointsOf(endpoint).map((each) => {
      const { address, credentials, options } = targetOf(each, trust);
      return {
        endpoint: each,
        client: new Client(address, credentials, { ...channelOptions, ...options }),
      };
    });
    this.#current = inOrder ? 0 : Math.floor(Math.random() * this.count);
  }

  get count(): number {
    return this.#nodes.length;
  }

  get current(): Node {
    return this.#nodes[this.#current]!;
  }

  /** The node that is called, if no other node could take its place or if it has a connection. */
  get ready(): Node | undefined {
    return this.count === 1 || isConnected(this.current) ? this.current : undefined;
  }

  /**
   * Connects to the next node that can be reached, and adds the endpoints that it has tried to `tried`. If there is no
   * such node, returns one to which a call fails at once with the reason, or nothing if no node has answered in time.
   */
  async connect(endMs: number, tried: Set<string>): Promise<Node | undefined> {
    const connecting: Promise<Node>[] = [];
    const order = [...this.#nodes.slice(this.#current), ...this.#nodes.slice(0, this.#current)];
    for (const node of order) {
      tried.add(node.endpoint);
      connecting.push(connected(node));
      const waitMs = node === order.at(-1) ? CONNECT_TIMEOUT_MS : HEAD_START_MS;
      const reached = await firstWithin(connecting, Math.min(waitMs, endMs - Date.now()));
      if (reached === undefined) continue;
      this.#current = this.#nodes.indexOf(reached);
      return reached;
    }
    return order.findLast((node) => stateOf(node) === connectivityState.TRANSIENT_FAILURE);
  }

  /** Lets the next call go to another node. Does nothing if another node was chosen meanwhile. */
  leave(node: Node): void {
    if (this.#nodes[this.#current] === node) this.#current = (this.#current + 1) % this.count;
  }

  close(): void {
    for (const { client } of this.#nodes) client.close();
  }
}

/** Returns false too if the server has asked the client to use a new connection. */
export function isConnected(node: Node): boolean {
  return stateOf(node) === connectivityState.READY;
}

function stateOf({ client }: Node): connectivityState {
  return client.getChannel().getConnectivityState(false);
}

/** Resolves when the node has a connection. Rejects if the node can't be reached, or if the client is closed. */
async function connected(node: Node): Promise<Node> {
  const channel = node.client.getChannel();
  for (;;) {
    const state = channel.getConnectivityState(true);
    if (state === connectivityState.READY) return node;
    if (state !== connectivityState.IDLE && state !== connectivityState.CONNECTING) {
      throw new Error(connectivityState[state]);
    }
    await new Promise((resolve) => {
      channel.watchConnectivityState(state, Infinity, resolve);
    });
  }
}

/** Resolves with the value of the first promise that resolves. Without a value if all reject or the time is over. */
async function firstWithin<T>(promises: readonly Promise<T>[], ms: number): Promise<T | undefined> {
  const timer = new AbortController();
  const timeout = delay(Math.max(0, ms), undefined, { signal: timer.signal });
  const first = Promise.any(promises).catch(() => undefined);
  try {
    return await Promise.race([first, timeout]);
  } finally {
    timer.abort();
    timeout.catch(() => undefined);
  }
}
