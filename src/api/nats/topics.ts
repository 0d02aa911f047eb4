/**
 * Delivers each message of a topic to every agent whose manifest subscribes to that topic.
 *
 * `deliver` never throws. It resolves with "settled" when, for each of these agents, the message is durably accepted or
 * durably stored as a dead letter.
 */
import { createHash } from "node:crypto";
import type { JsMsg } from "@nats-io/jetstream";
import type { MsgHdrs } from "@nats-io/transport-node";
import { agentOf, type AgentTopics, isTopic, matchesTopic } from "../../actors/index.ts";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { topicOf } from "../../base/nats/subjects.ts";
import type { RateLimiter } from "../../base/rate-limiter.ts";
import type { SendMessageRequest } from "../../gen/caxton/v1/message.ts";
import type { Caller } from "../auth/caller.ts";
import type { CallInfo } from "../request.ts";
import { type DeadLetters, isRefusal } from "./dead-letters.ts";
import { headersIn, messageOf } from "./envelope-headers.ts";
import type { DeliveryOutcome } from "./delivery-lanes.ts";

export interface TopicPorts {
  readonly streamIncarnation: string;
  readonly deadLetters: DeadLetters;
  readonly log: Logger;
  readonly warnings: RateLimiter;
  /** Caller that is used for all publishers. */
  readonly caller: Caller;
  topics(): AgentTopics[];
  sendMessage(request: SendMessageRequest, call: CallInfo): Promise<unknown>;
}

/** Key of the actor that gets the messages of its agent's subscriptions. */
const SUBSCRIBER_KEY = "default";

export class Topics {
  private readonly ports: TopicPorts;

  constructor(ports: TopicPorts) {
    this.ports = ports;
  }

  /** Skips the agents in `served`, and adds those for which the message is settled now. */
  async deliver(message: JsMsg, served: Set<string>): Promise<DeliveryOutcome> {
    const topic = topicOf(message.subject);
    const agents = this.subscribers(topic).filter((agent) => !served.has(agent));
    const outcomes = await Promise.all(agents.map((agent) => this.send(message, topic, agent)));
    for (const [i, agent] of agents.entries()) if (outcomes[i] === "settled") served.add(agent);
    return outcomes.includes("retry") ? "retry" : "settled";
  }

  publishes(address: string, topic: string): boolean {
    if (!isTopic(topic)) return false;
    const own = this.ports.topics().find(({ agent }) => agent === agentOf(address));
    return own?.publish.some((pattern) => matchesTopic(pattern, topic)) ?? false;
  }

  private subscribers(topic: string): string[] {
    return this.ports
      .topics()
      .filter(({ subscribe }) => subscribe.some((pattern) => matchesTopic(pattern, topic)))
      .map(({ agent }) => agent);
  }

  /**
   * Sends a message to one agent. The receiver drops duplicates by id. The id is made from the stream sequence and the
   * agent, because an id chosen by the client would be the same for all agents.
   */
  private async send(sent: JsMsg, topic: string, agent: string): Promise<DeliveryOutcome> {
    const { caller, streamIncarnation } = this.ports;
    const id = `topic-${streamIncarnation}-${sent.seq}-${shortHash(agent)}`;
    let headers: MsgHdrs | undefined;
    try {
      headers = headersIn(sent);
      const receiver = `${agent}/${SUBSCRIBER_KEY}`;
      const message = messageOf({ receiver, content: sent.data, headers });
      message.id = id;
      message.headers["topic"] = topic;
      const call = { caller, traceparent: undefined, remainingMs: Infinity };
      await this.ports.sendMessage({ message }, call);
      return "settled";
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      if (!isRefusal(error.code)) return this.retry(error);
      const refused = { sent, headers, subject: sent.subject, id, letterId: id, error };
      return this.ports.deadLetters.add(refused).then(
        () => "settled",
        (failed: unknown) => this.retry(asCaxtonError(failed)),
      );
    }
  }

  private retry({ code, message: reason, cause }: CaxtonError): DeliveryOutcome {
    const { log, warnings } = this.ports;
    if (warnings.isDue(performance.now())) {
      log.warn({ code, reason, cause }, "topic messages can't be accepted now");
    }
    return "retry";
  }
}

/** Returns a hash of fixed length, because message ids have a maximum length and the name of an agent may be longer. */
function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
