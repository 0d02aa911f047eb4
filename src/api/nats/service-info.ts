/**
 * Answers the requests of NATS's service tools: PING, INFO and STATS below `$SRV`.
 *
 * Owns the counters that STATS returns.
 */
import type { Msg, NatsConnection, Subscription } from "@nats-io/transport-node";
import { ASK_SUBJECTS, isClientSubject } from "../../base/nats/subjects.ts";
import { VERSION } from "../../base/version.ts";

export const ENDPOINT = { name: "ask", subject: ASK_SUBJECTS, queue_group: "caxton" } as const;

const NAME = "caxton";
const DESCRIPTION = "Asks agents: request on caxton.v1.ask.<namespace>.<agent>.<key>";
const TYPE = "io.nats.micro.v1";

export const PING_SUBJECT = `$SRV.PING.${NAME}`;

export class ServiceInfo {
  private readonly id: string;
  private readonly cluster: string;
  private readonly started = new Date().toISOString();
  private readonly subscriptions: Subscription[] = [];
  private requests = 0;
  private errors = 0;
  private lastError = "";
  private processingMs = 0;

  constructor(id: string, cluster: string) {
    this.id = id;
    this.cluster = cluster;
  }

  listen(connection: NatsConnection): void {
    const answers = { PING: this.ping, INFO: this.info, STATS: this.stats };
    for (const [verb, answer] of Object.entries(answers)) {
      const callback = (_error: Error | null, message: Msg): void => {
        if (isClientSubject(message.reply ?? "")) message.respond(JSON.stringify(answer()));
      };
      for (const subject of [verb, `${verb}.${NAME}`, `${verb}.${NAME}.${this.id}`]) {
        this.subscriptions.push(connection.subscribe(`$SRV.${subject}`, { callback }));
      }
    }
  }

  stop(): void {
    for (const subscription of this.subscriptions) subscription.unsubscribe();
  }

  answered(durationMs: number, error?: string): void {
    this.requests++;
    this.processingMs += durationMs;
    if (error === undefined) return;
    this.errors++;
    this.lastError = error;
  }

  private head(type: string) {
    const { id, cluster } = this;
    return { type: `${TYPE}.${type}`, name: NAME, id, version: VERSION, metadata: { cluster } };
  }

  private readonly ping = () => this.head("ping_response");

  private readonly info = () => ({
    ...this.head("info_response"),
    description: DESCRIPTION,
    endpoints: [{ ...ENDPOINT, metadata: {} }],
  });

  private readonly stats = () => {
    const nanos = Math.round(this.processingMs * 1e6);
    const endpoint = {
      ...ENDPOINT,
      num_requests: this.requests,
      num_errors: this.errors,
      last_error: this.lastError,
      processing_time: nanos,
      average_processing_time: this.requests === 0 ? 0 : Math.round(nanos / this.requests),
    };
    return { ...this.head("stats_response"), started: this.started, endpoints: [endpoint] };
  };
}
