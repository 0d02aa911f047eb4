/** NATS connections in memory, with as much of their interface as the nodes of a cluster use to talk to each other. */
import type { Msg, NatsConnection, SubscriptionOptions } from "@nats-io/transport-node";

/** Decides whether and when a message arrives. */
type Carry<Node> = (from: Node, to: Node, arrive: () => void) => void;

interface Subscriber<Node> {
  readonly node: Node;
  readonly callback: SubscriptionOptions["callback"];
}

export class Wires<Node> {
  private readonly carry: Carry<Node>;
  private readonly subscribers = new Map<string, Set<Subscriber<Node>>>();
  private readonly reconnects = new Map<Node, () => void>();

  constructor(carry: Carry<Node>) {
    this.carry = carry;
  }

  connect(node: Node): NatsConnection {
    const connection = {
      info: undefined,
      isClosed: () => false,
      status: () => this.status(node),
      publish: (subject: string, data: Uint8Array) => {
        const subscribers = this.subscribers.get(subject);
        for (const each of subscribers ?? []) {
          this.carry(node, each.node, () => {
            if (subscribers!.has(each)) void each.callback!(null, { data } as Msg);
          });
        }
      },
      subscribe: (subject: string, { callback }: SubscriptionOptions) => {
        const subscribers = this.subscribers.get(subject) ?? new Set();
        const subscriber = { node, callback };
        this.subscribers.set(subject, subscribers.add(subscriber));
        return { unsubscribe: () => subscribers.delete(subscriber) };
      },
    };
    return connection as unknown as NatsConnection;
  }

  /** Notifies a node that its connection was lost and works again. */
  reconnect(node: Node): void {
    this.reconnects.get(node)?.();
  }

  private async *status(node: Node): AsyncGenerator<{ type: "reconnect" }> {
    for (;;) {
      await new Promise<void>((resolve) => this.reconnects.set(node, resolve));
      yield { type: "reconnect" };
    }
  }
}
