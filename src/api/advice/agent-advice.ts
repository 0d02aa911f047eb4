/** Recommends limits and quotas for an agent from its observed use. A pure function. docs/operate/sizing.md lists the rules. */
import type { AgentLimits } from "../../actors/agent/index.ts";
import type { ObservedAgent, Peaks } from "../../actors/contract/index.ts";
import type { AgentMessages } from "../../base/rate-limits/message-meter.ts";
import type { AgentAdvice, Recommendation } from "../../gen/caxton/v1/node.ts";
import { bytesText, counted, doubtsAbout, powerOfTwoFrom, roundUp, TURNS_MIN } from "./amounts.ts";
import { MIB, PAGE_BYTES } from "../../base/quantities/units.ts";

/** The highest values that manifests allow. */
const LIMITS_MAX = {
  memoryPagesMax: 16_384,
  stateBytesMax: 256 * MIB,
  mailboxMessagesMax: 1_000_000,
};
/** About 20 ms. A lower limit protects nobody, and a rare path of the program would fail at it. */
const FUEL_MIN = 100_000_000;

export interface AgentFacts extends ObservedAgent {
  readonly storedBytes: number;
  /** Messages of clients, added up over the nodes. */
  readonly messages: Pick<AgentMessages, "refused" | "perSecondPeak">;
  /** The lowest value of the setting `fuelBound` among the nodes. */
  readonly fuelPerMessageMax: number;
  readonly nowMs: number;
}

type Lines<Key extends string> = Partial<Record<Key, readonly [value: number, reason: string]>>;
type LimitKey = "fuelPerMessage" | keyof typeof LIMITS_MAX;
type QuotaKey = keyof NonNullable<ObservedAgent["manifest"]["quota"]>;

export function adviseAgent(facts: AgentFacts): AgentAdvice {
  const { manifest, peaks, nowMs, fuelPerMessageMax } = facts;
  const turns = peaks?.turns ?? 0;
  const observedMs = Math.max(0, Math.round(nowMs - (peaks?.sinceMs ?? nowMs)));
  const isEnough = peaks !== undefined && turns >= TURNS_MIN;
  const limits = {
    ...(isEnough && limitsFor(peaks, manifest.limits)),
    ...(peaks && limitsAfterFailures(peaks, manifest.limits)),
  };
  const highest = { ...LIMITS_MAX, fuelPerMessage: fuelPerMessageMax };
  const recommendations: Recommendation[] = [];
  for (const key of Object.keys(limits) as LimitKey[]) {
    const [wanted, why] = limits[key]!;
    const reason = wanted > highest[key] ? `${why} No higher value is allowed.` : why;
    const value = Math.min(wanted, highest[key]);
    recommendations.push({ key: `limits.${key}`, value, current: manifest.limits[key], reason });
  }
  const pages = recommendations.find(({ key }) => key === "limits.memoryPagesMax")?.value ?? 0;
  const quota = isEnough ? quotaFor(facts, peaks, pages * PAGE_BYTES) : {};
  for (const key of Object.keys(quota) as QuotaKey[]) {
    const [value, reason] = quota[key]!;
    recommendations.push({
      key: `quota.${key}`,
      value,
      current: manifest.quota?.[key] ?? 0,
      reason,
    });
  }
  const { namespace, name } = manifest;
  const notes = doubtsAbout(turns, observedMs);
  const manifestLines = linesOf(recommendations);
  return { namespace, name, turns, observedMs, notes, recommendations, manifestLines };
}

/** Mailbox and state are never lowered: their limits cost nothing, and actors that slept all the time may need them. */
function limitsFor(peaks: Peaks, limits: AgentLimits): Lines<LimitKey> {
  const { fuel, memoryBytes, stateBytes, mailboxMessages } = peaks;
  return {
    fuelPerMessage: [
      roundUp(Math.max(FUEL_MIN, 10 * fuel)),
      `The costliest turn used ${Math.round(fuel)} fuel. This allows at least ten times as much.`,
    ],
    memoryPagesMax: [
      powerOfTwoFrom(Math.max(16, (2 * memoryBytes) / PAGE_BYTES)),
      `The largest actor had ${bytesText(memoryBytes)}. This allows at least twice as much.`,
    ],
    ...(2 * stateBytes > limits.stateBytesMax && {
      stateBytesMax: [
        powerOfTwoFrom(2 * stateBytes),
        `An actor had ${bytesText(stateBytes)} of state, more than half of the limit.`,
      ],
    }),
    ...(2 * mailboxMessages > limits.mailboxMessagesMax && {
      mailboxMessagesMax: [
        roundUp(2 * mailboxMessages),
        `An actor had ${counted(mailboxMessages, "message")} waiting, more than half of the limit. If that lasts, spread them over more keys.`,
      ],
    }),
  };
}

/** A failure hides how much the turn would have needed. One is enough to act on. */
function limitsAfterFailures({ failures }: Peaks, limits: AgentLimits): Lines<LimitKey> {
  const raised = (key: LimitKey, turns: number, what: string): Lines<LimitKey> =>
    turns === 0 ? {} : { [key]: [4 * limits[key], `${counted(turns, "turn")} ${what}`] };
  return {
    ...raised("fuelPerMessage", failures.fuel, "ran out of fuel. Rule out an endless loop first."),
    ...raised("memoryPagesMax", failures.memory, "ran out of memory. Rule out a leak first."),
    ...raised("stateBytesMax", failures.state, "failed because the state was full."),
  };
}

function quotaFor(facts: AgentFacts, peaks: Peaks, actorBytesMax: number): Lines<QuotaKey> {
  const { actors, memoryBytes, storedBytes, messages } = facts;
  const refused = messages.refused === 0 ? "" : ` Rates refused ${messages.refused} more.`;
  return {
    fuelPerSecond: [
      roundUp(Math.max(FUEL_MIN, 2 * peaks.fuelPerSecond)),
      `The busiest second used up to ${Math.round(peaks.fuelPerSecond)} fuel. This allows at least twice as much.`,
    ],
    memoryBytesMax: [
      powerOfTwoFrom(Math.max(2 * memoryBytes, 8 * actorBytesMax)),
      `Live actors have ${bytesText(memoryBytes)} now. This allows twice as much, and at least eight actors at their limit.`,
    ],
    actorsMax: [
      roundUp(Math.max(100, 4 * actors)),
      `The agent has ${counted(actors, "actor")}. This allows at least four times as many.`,
    ],
    storedBytesMax: [
      // Live actors may not have written their images yet.
      powerOfTwoFrom(Math.max(64 * MIB, 4 * storedBytes + memoryBytes)),
      `The agent stores ${bytesText(storedBytes)}. This allows four times as much, and images of the live actors.`,
    ],
    ...(messages.perSecondPeak > 0 && {
      messagesPerSecond: [
        roundUp(Math.max(10, 2 * messages.perSecondPeak)),
        `Clients sent up to ${counted(messages.perSecondPeak, "message")} in a second. This allows at least twice as many.${refused}`,
      ],
    }),
  };
}

function linesOf(recommendations: readonly Recommendation[]): string[] {
  const sections = Map.groupBy(recommendations, ({ key }) => key.split(".")[0]!);
  const lines = [...sections].flatMap(([section, its]) => [
    `  ${section}:`,
    ...its.flatMap(({ key, value, current, reason }) => [
      `    # ${reason}`,
      `    ${key.split(".")[1]!}: ${value} # now ${current === 0 ? "no limit" : current}`,
    ]),
  ]);
  return lines.length === 0 ? [] : ["spec:", ...lines];
}
