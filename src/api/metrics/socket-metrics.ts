/** Metrics of the WebSockets that end at this node. */
import { Counter, Gauge, type Registry } from "prom-client";

export type CloseCause =
  | "client"
  | "agent"
  | "lost"
  | "slow"
  | "protocol"
  | "refused"
  | "replaced"
  | "stopping";

export class SocketMetrics {
  /** Set by the table of sockets. */
  count = (): Readonly<Record<"connected" | "waiting", number>> => ({ connected: 0, waiting: 0 });
  readonly #closes: Counter;

  constructor(registry: Registry) {
    const open: Gauge = new Gauge({
      name: "caxton_sockets",
      help: "WebSockets that this node holds. state is connected, or waiting while a socket opens or its client may resume it.",
      labelNames: ["state"],
      registers: [registry],
      collect: () => {
        for (const [state, count] of Object.entries(this.count())) open.set({ state }, count);
      },
    });
    this.#closes = new Counter({
      name: "caxton_socket_closes_total",
      help: "Connections of WebSockets that have ended. cause is client, agent, lost, slow, protocol (a frame was malformed or too large), refused, replaced (by another connection or route), or stopping.",
      labelNames: ["cause"],
      registers: [registry],
    });
  }

  closed(cause: CloseCause): void {
    this.#closes.inc({ cause });
  }
}
