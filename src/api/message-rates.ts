/** Limits the messages per second of each caller, agent and declared namespace. The pipeline calls this for every message. */
import type { NodeKernel } from "../actors/contract/index.ts";
import { overridesOf } from "../base/config/config-rates.ts";
import type { LiveConfig } from "../base/config/live-config.ts";
import { CaxtonError } from "../base/errors.ts";
import type { NodeRates } from "../base/rate-limits/node-rates.ts";
import type { Rate } from "../base/rate-limits/rates.ts";
import type { Caller } from "./auth/caller.ts";
import type { Resource } from "./auth/scope.ts";
import type { RateMetrics, RateOwner } from "./metrics/rate-metrics.ts";

interface MessageRate extends Rate {
  readonly owner: RateOwner;
  readonly name: string;
  /** The setting, or the key of the manifest, that has the amount. */
  readonly source: string;
}

interface Receiver {
  readonly agent: string | undefined;
  readonly rates: MessageRate[];
}

export interface MessageRatesParts {
  readonly rates: Pick<NodeRates, "buckets" | "meter">;
  readonly kernel: {
    readonly agents: Pick<NodeKernel["agents"], "manifestOf">;
    readonly namespaces: Pick<NodeKernel["namespaces"], "find">;
  };
  readonly config: LiveConfig;
  readonly metrics: RateMetrics;
}

const QUOTA = "spec.quota.messagesPerSecond";

export class MessageRates {
  readonly #parts: MessageRatesParts;
  #overrides: ReadonlyMap<string, number>;

  constructor(parts: MessageRatesParts) {
    this.#parts = parts;
    this.#overrides = overridesOf(parts.config.current.rates.callerOverrides);
    parts.config.onChange(({ rates }) => (this.#overrides = overridesOf(rates.callerOverrides)));
  }

  /** Counts a message that the caller is allowed to send. Throws RATE_EXCEEDED, and then has used up none of the rates. */
  take(caller: Caller, resource: Resource): void {
    const { buckets, meter } = this.#parts.rates;
    const { agent, rates } = this.#receiverOf(resource);
    const ofCaller = this.#rateOfCaller(caller);
    if (ofCaller !== undefined) rates.push(ofCaller);
    let [slowest, longestMs]: [MessageRate | undefined, number] = [undefined, 0];
    for (const rate of rates) {
      const waitMs = buckets.waitMs(rate);
      if (waitMs > longestMs) [slowest, longestMs] = [rate, waitMs];
    }
    if (slowest !== undefined) {
      this.#parts.metrics.refused(slowest.owner);
      if (agent !== undefined && slowest !== ofCaller) meter.count(agent, "refused");
      throw this.#refusal(slowest);
    }
    for (const rate of rates) buckets.use(rate, 1);
    if (agent !== undefined) meter.count(agent, "allowed");
  }

  /** Counts `count` messages if no rate limit applies to them. Otherwise returns false. */
  takeIfUnlimited(caller: Caller, resource: Resource, count: number): boolean {
    const { agent, rates } = this.#receiverOf(resource);
    if (rates.length > 0 || this.#rateOfCaller(caller) !== undefined) return false;
    if (agent !== undefined) this.#parts.rates.meter.count(agent, "allowed", count);
    return true;
  }

  /** An unknown agent has no name here, and no rates. The kernel refuses its messages. */
  #receiverOf({ namespace = "", agent: name = "" }: Resource): Receiver {
    const { agents, namespaces } = this.#parts.kernel;
    const agent = `${namespace}/${name}`;
    const manifest = agents.manifestOf(agent);
    const rates: MessageRate[] = [];
    if (manifest === undefined) return { agent: undefined, rates };
    const own = manifest.quota?.messagesPerSecond;
    const shared = namespaces.find(namespace)?.quota?.messagesPerSecond;
    if (own !== undefined) rates.push(rateOf("agent", agent, own, QUOTA));
    if (shared !== undefined) rates.push(rateOf("namespace", namespace, shared, QUOTA));
    return { agent, rates };
  }

  /** A caller's own override comes first, then the highest one of its groups. */
  #rateOfCaller({ kind, subject, memberOf }: Caller): MessageRate | undefined {
    // Strangers can't be told apart, and neither can the clients of a shared NATS account.
    if (subject === "" || kind === "nats") return undefined;
    const overrides = this.#overrides;
    let amount = overrides.get(subject);
    if (amount === undefined && overrides.size > 0) {
      for (const group of memberOf) {
        const ofGroup = overrides.get(group);
        if (ofGroup !== undefined) amount = Math.max(amount ?? 0, ofGroup);
      }
    }
    const source = amount === undefined ? "rates.callerMessagesPerSecond" : "rates.callerOverrides";
    amount ??= this.#parts.config.current.rates.callerMessagesPerSecond ?? Infinity;
    return amount === Infinity ? undefined : rateOf("caller", subject, amount, source);
  }

  #refusal(rate: MessageRate): CaxtonError {
    const { buckets } = this.#parts.rates;
    const { owner, name, amount, source } = rate;
    const isDivided = !buckets.hasLedger && buckets.nodes > 1;
    const share = isDivided ? ` Each of the ${buckets.nodes} nodes allows its share.` : "";
    const retryAfterMs = buckets.retryAfterMs(rate);
    // The text has the time too, because MCP shows only the text to a model.
    const text = `The ${owner} ${name} is over its rate: ${source} allows ${amount} a second.${share} Try again in ${retryAfterMs} ms.`;
    return new CaxtonError("RATE_EXCEEDED", text, { retryAfterMs });
  }
}

function rateOf(owner: RateOwner, name: string, amount: number, source: string): MessageRate {
  return { key: `${owner}:${name}:${amount}`, amount, periodMs: 1000, owner, name, source };
}
