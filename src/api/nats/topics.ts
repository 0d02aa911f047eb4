/**
 * Delivers each message of a topic to every agent whose manifest subscribes to that topic, and whose namespace
 * may hear it.
 *
 * `deliver` never throws. It resolves with "settled" when, for each of these agents, the message is durably accepted or
 * durably stored as a dead letter.
 */
import type { JsMsg } from "@nats-io/jetstream";
import { agentOf, namespaceOf, OLD_WORK_HEADER, plainAddress } from "../../actors/message/index.ts";
import {
  isTopic,
  matchesTopic,
  mayUseTopic,
  topicOwnerOf,
  type TopicUse,
} from "../../actors/agent/index.ts";
import { shortHash, topicMessageIdOf } from "../../actors/feeds/index.ts";
import { asCaxtonError, CaxtonError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { topicOf } from "../../base/nats/subjects.ts";
import type { Throttle } from "../../base/throttle.ts";
import { ANONYMOUS } from "../auth/caller.ts";
import { sendInput } from "../service/message-service.ts";
import { isNodeHeader } from "../service/validate.ts";
import type { AdmissionPorts } from "./admit-send.ts";
import { type DeadLetters, isRefusal } from "./dead-letters.ts";
import {
  EVENT_KEY_HEADER,
  headerOf,
  headersIfValid,
  headersIn,
  messageOf,
} from "./envelope-headers.ts";
import type { DeliveryOutcome } from "./delivery-lanes.ts";
import type { KnownLetters } from "./known-letters.ts";
import { PastSubscriptions } from "./past-subscriptions.ts";
import { restoredUpTo, STREAM_SIZES, type StreamOrigin } from "./streams.ts";
import type { TopicOverflow } from "./topic-overflow.ts";

export interface TopicPorts extends AdmissionPorts {
  readonly origin: StreamOrigin;
  readonly overflow: TopicOverflow;
  readonly deadLetters: DeadLetters;
  readonly knownLetters: Pick<KnownLetters, "errorOf">;
  readonly log: Logger;
  readonly warnings: Throttle;
}

interface TopicMessage {
  readonly sent: JsMsg;
  readonly topic: string;
  /** Client name of a user, or the escaped address of an actor. Undefined for a shared client. */
  readonly publisher: string | undefined;
}

/** Key of the actor that gets the messages of its agent's subscriptions. */
const SUBSCRIBER_KEY = "default";
/**
 * Header with the address of the actor that has published a message. As the sender, that actor would get a reply from each
 * subscriber. Clients can't set the header, because it begins with `caxton-`.
 */
const PUBLISHER_HEADER = "caxton-publisher";

export class Topics {
  private readonly ports: TopicPorts;
  /** Messages of shared clients that have passed the pipeline, so that a retry does not count again. */
  private readonly passed = new WeakSet<JsMsg>();
  /** Refusals of agents that have been logged and audited. */
  private readonly reported = new Set<string>();
  private readonly past = new PastSubscriptions();
  /** The streams that have stored the messages first, the oldest first. */
  private readonly streams: readonly { readonly incarnation: string; readonly upTo: number }[];

  constructor(ports: TopicPorts) {
    this.ports = ports;
    const { origin } = ports;
    this.streams = [...origin.earlier, { ...origin, upTo: Infinity }].map((each) => ({
      incarnation: shortHash(`${each.name} ${each.created}`).slice(0, 12),
      upTo: each.upTo,
    }));
  }

  /** Skips the agents in `served`, and adds those for which the message is settled now. */
  async deliver(sent: JsMsg, served: Set<string>): Promise<DeliveryOutcome> {
    const { api, clients, proofs, knownLetters } = this.ports;
    const [topic, headers] = [topicOf(sent.subject), headersIfValid(sent)];
    const publisher = proofs.senderOf(sent.subject, headers, sent.data);
    const message = { sent, topic, publisher };
    if (publisher === undefined && !this.passed.has(sent)) {
      const traceparent = headerOf(headers, "traceparent");
      const owner = ownerOf(message);
      const earlier = knownLetters.errorOf(letterIdOf(this.idOf(message, owner), message));
      if (earlier !== undefined) return this.refuse(message, owner, earlier);
      const { access, call } = clients.topicMessageOf(clients.shared, topic, traceparent);
      try {
        if (api.pipeline.pass(access, call) > 0) return this.wait(sent);
        this.passed.add(sent);
      } catch (error) {
        const refused = api.pipeline.refuse(access, call, error);
        const why = asCaxtonError(error);
        return refused.catch(() =>
          isRefusal(why.code) ? this.refuse(message, owner, why) : this.wait(sent, why),
        );
      }
    }
    const current = this.subscribers(topic);
    const past = [...this.past.agentsSince(topic, sent.time.getTime())].filter(
      (agent) => !current.includes(agent) && this.mayUse(agent, "subscribe", topic),
    );
    const agents = [...current, ...past].filter((agent) => !served.has(agent));
    const outcomes = await Promise.all(
      agents.map((agent) =>
        past.includes(agent)
          ? this.refuse(message, agent, unsubscribed(agent))
          : this.send(message, agent),
      ),
    );
    for (const [i, agent] of agents.entries()) if (outcomes[i] === "settled") served.add(agent);
    return outcomes.includes("retry") ? "retry" : "settled";
  }

  publishes(address: string, topic: string): boolean {
    if (!isTopic(topic)) return false;
    const own = this.ports.api.kernel.agents
      .topics()
      .find(({ agent }) => agent === agentOf(address));
    const isListed = own?.publish.some((pattern) => matchesTopic(pattern, topic)) ?? false;
    return isListed && this.mayUse(agentOf(address), "publish", topic);
  }

  /** Called every second, and with the time of each message that has to wait. The stream's clock may be ahead. */
  noteSubscriptions(storedMs = 0): void {
    const nowMs = Math.max(Date.now(), storedMs);
    this.past.update(this.ports.api.kernel.agents.topics(), nowMs, nowMs - STREAM_SIZES.topicAgeMs);
  }

  /** Called when a namespace has changed. Refusals are then reported again. */
  namespacesChanged(): void {
    this.reported.clear();
  }

  private subscribers(topic: string): string[] {
    return this.ports.api.kernel.agents
      .topics()
      .filter(({ subscribe }) => subscribe.some((pattern) => matchesTopic(pattern, topic)))
      .map(({ agent }) => agent)
      .filter((agent) => this.mayUse(agent, "subscribe", topic));
  }

  /** Checks each message, because a manifest may have wildcards, and a namespace may be declared after the deployment. */
  private mayUse(agent: string, use: TopicUse, topic: string): boolean {
    const { kernel, pipeline } = this.ports.api;
    if (mayUseTopic(kernel.namespaces, namespaceOf(agent), use, topic)) return true;
    const owner = kernel.namespaces.find(topicOwnerOf(topic) ?? "")?.name;
    const refusal = `${agent} ${use} ${owner}`;
    if (this.reported.has(refusal)) return false;
    this.reported.add(refusal);
    this.ports.log.warn(
      { agent, use, topic },
      "refused a topic that the agent's namespace may not use",
    );
    const resource = { namespace: owner ?? namespaceOf(agent) };
    const access = {
      kind: "message",
      permission: undefined,
      resource,
      detail: `topic ${topic}`,
    } as const;
    const method = use === "publish" ? "PublishTopic" : "SubscribeTopic";
    const origin = { protocol: "nats", method, address: "", traceId: "" } as const;
    const call = { origin, caller: { ...ANONYMOUS, subject: `agent:${agent}` } };
    pipeline.refuse(access, call, new CaxtonError("TOPIC_NOT_ALLOWED")).catch(() => undefined);
    return false;
  }

  private async send(published: TopicMessage, agent: string): Promise<DeliveryOutcome> {
    const { api, clients, knownLetters, overflow } = this.ports;
    const { sent, topic, publisher } = published;
    const id = this.idOf(published, agent);
    const earlier = knownLetters.errorOf(letterIdOf(id, published));
    if (earlier !== undefined) return this.refuse(published, agent, earlier);
    const receiver = `${agent}/${SUBSCRIBER_KEY}`;
    try {
      const message = messageOf({ receiver, content: sent.data, headers: headersIn(sent) });
      // A publisher may have copied the headers of a request.
      const passed = Object.entries(message.headers).filter(([name]) => !isNodeHeader(name));
      message.headers = Object.fromEntries(passed);
      message.id = id;
      message.client = userOf(published) ?? clients.shared.caller.name;
      message.headers["topic"] = topic;
      if (publisher?.includes("/") === true)
        message.headers[PUBLISHER_HEADER] = plainAddress(publisher);
      const input = sendInput(api, message, "inform", {
        caller: ANONYMOUS,
        traceparent: undefined,
      });
      const isRestored = sent.seq <= restoredUpTo(this.ports.origin);
      if (isRestored || headerOf(headersIn(sent), OLD_WORK_HEADER) !== undefined)
        input.headers = { ...input.headers, [OLD_WORK_HEADER]: "true" };
      const { duplicate } = await api.kernel.messages.send(input);
      overflow.accepted(receiver);
      if (!duplicate) api.metrics.messageAccepted();
      return "settled";
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      const mayWait = !isRefusal(error.code) && overflow.mayWait(sent, receiver, error);
      return mayWait ? this.wait(sent, error) : this.refuse(published, agent, error);
    }
  }

  /** Without an error, the message waits for a rate limit. */
  private wait(sent: JsMsg, error?: CaxtonError): DeliveryOutcome {
    this.noteSubscriptions(sent.time.getTime());
    return error === undefined ? "retry" : this.retry(error);
  }

  /** Stores a dead letter for the readers of the agent's namespace. */
  private async refuse(
    published: TopicMessage,
    agent: string,
    error: CaxtonError,
  ): Promise<DeliveryOutcome> {
    const { sent } = published;
    const id = this.idOf(published, agent);
    const refused = {
      sent,
      headers: headersIfValid(sent),
      subject: sent.subject,
      id,
      letterId: letterIdOf(id, published),
      error,
    };
    try {
      await this.ports.deadLetters.add({
        ...refused,
        namespace: namespaceOf(agent),
        user: userOf(published),
        subscriber: agent === ownerOf(published) ? undefined : agent,
      });
      return "settled";
    } catch (failed) {
      return this.retry(asCaxtonError(failed));
    }
  }

  /**
   * The receiver drops duplicates by id. The id is made from the agent, and from the event or the sequence number in the stream
   * that first stored the message. An id chosen by the client would be the same for all agents.
   */
  private idOf(published: TopicMessage, agent: string): string {
    const { sent } = published;
    const key = eventKeyOf(published);
    if (key !== undefined) return topicMessageIdOf(key, agent);
    const { incarnation } = this.streams.find(({ upTo }) => sent.seq <= upTo)!;
    return topicMessageIdOf(`${incarnation}-${sent.seq}`, agent);
  }

  private retry({ code, message: reason, cause }: CaxtonError): DeliveryOutcome {
    const { log, warnings } = this.ports;
    if (warnings.isDue(performance.now())) {
      log.warn({ code, reason, cause }, "topic messages can't be accepted now");
    }
    return "retry";
  }
}

/** Placeholder agent for a message that is refused before its delivery. Its dead letter belongs to the namespace of the topic. */
function ownerOf({ topic }: TopicMessage): string {
  return `${topicOwnerOf(topic)}/`;
}

function unsubscribed(agent: string): CaxtonError {
  const text = `The subscription of ${agent} has ended before it could accept the message.`;
  return new CaxtonError("TOPIC_NOT_ALLOWED", text, {
    hint: "Subscribe again, and publish the message again.",
  });
}

function eventKeyOf({ sent, publisher }: TopicMessage): string | undefined {
  const isEvent = publisher?.includes("/") === true;
  return isEvent ? headerOf(headersIfValid(sent), EVENT_KEY_HEADER) : undefined;
}

/** Has the store time, because a stream that loses its newest messages gives their numbers to new ones. */
function letterIdOf(id: string, published: TopicMessage): string {
  if (eventKeyOf(published) !== undefined) return id;
  return `${id}-${published.sent.time.getTime().toString(16)}`;
}

/** Only an address has slashes. */
function userOf({ publisher }: TopicMessage): string | undefined {
  return publisher?.includes("/") === false ? publisher : undefined;
}
