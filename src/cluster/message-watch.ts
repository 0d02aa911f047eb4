/**
 * Lets each node watch the messages that are committed on the other nodes, for its subscribers.
 *
 * A node repeats its request to watch every second, so that nodes that come later get it too. A node that is watched
 * stops sending when the request was not repeated for a while. It answers each request with the numbers of its newest frames, so
 * that a lost report is noticed on a quiet partition too. The answer follows the reports of those frames on their way.
 */
import type { FrameWatcher, PartitionHost } from "../actors/pool/index.ts";
import type { Clock } from "../base/clock.ts";
import type { Scheduler } from "../base/scheduler.ts";
import { EVERYONE } from "./raft/messages.ts";
import type { NodeMessage } from "./transport/node-messages.ts";

const REQUEST_MS = 1000;
const EXPIRED_MS = 3500;

/** Another node that watches this one. */
interface RemoteWatcher {
  readonly unwatch: () => void;
  readonly untilMs: number;
}

export interface MessageWatchPorts {
  readonly host: PartitionHost;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  newRequest(): number;
  readonly post: (to: string, message: NodeMessage) => void;
}

export class MessageWatch {
  private readonly ports: MessageWatchPorts;
  private readonly remote = new Map<string, RemoteWatcher>();
  private own: FrameWatcher | undefined;

  constructor(ports: MessageWatchPorts) {
    this.ports = ports;
  }

  /** Watches the messages on all other nodes. The kernel has at most one watcher at a time. */
  watch(watcher: FrameWatcher): () => void {
    this.own = watcher;
    // Nodes of earlier releases say which frames were missed only for a new number.
    const request = this.ports.newRequest();
    const repeat = (): void => {
      if (this.own !== watcher) return;
      this.ports.post(EVERYONE, { kind: "watch", request });
      this.ports.scheduler.after(REQUEST_MS, repeat);
    };
    repeat();
    return () => {
      if (this.own === watcher) this.own = undefined;
    };
  }

  received(from: string, message: Extract<NodeMessage, { kind: `watch${string}` }>): void {
    switch (message.kind) {
      case "watch":
        this.requested(from);
        return;
      case "watch-began":
        this.own?.began(message.missed);
        return;
      case "watch-published":
        this.own?.published(message.frame);
    }
  }

  private requested(from: string): void {
    const { host, clock, post } = this.ports;
    const untilMs = clock.monotonicMs() + EXPIRED_MS;
    const unwatch = host.watchMessages({
      began: (missed) => {
        post(from, { kind: "watch-began", missed });
      },
      published: (frame) => {
        post(from, { kind: "watch-published", frame });
      },
    });
    // Only now, because the workers stop posting their frames when nobody watches.
    this.remote.get(from)?.unwatch();
    this.remote.set(from, { unwatch, untilMs });
  }

  /** Ends watches that were not repeated. Called regularly. */
  expire(): void {
    const nowMs = this.ports.clock.monotonicMs();
    for (const [node, { untilMs, unwatch }] of this.remote) {
      if (nowMs < untilMs) continue;
      this.remote.delete(node);
      unwatch();
    }
  }
}
