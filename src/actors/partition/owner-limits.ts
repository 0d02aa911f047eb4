/**
 * Applies the limits of the owner's node to its partition. Recovery does not know these limits, so their effects are written to the log:
 * the settings that affect the partition's state, and each eviction of a dead letter.
 *
 * Before cluster version 8, settings can't be logged. They then apply only to the live state, so a recovery keeps more deduplication ids.
 */
import { supports } from "../../base/cluster-version.ts";
import { Throttle } from "../../base/throttle.ts";
import { agentOf, escapeAddress } from "../message/address.ts";
import { idOf, receiverOf } from "../message/envelope.ts";
import { encodeControl } from "./control.ts";
import { SMALL_ENTRY_BYTES } from "./frames/open-frame.ts";
import type { PartitionProcessor } from "./processor.ts";
import type { DeadLetterLimits, DeadLetterRecord } from "./state/dead-letter-store.ts";
import { stateSettingsOf } from "./state/state-settings.ts";

/** Upper bound for the entry of one eviction. */
const EVICTION_BYTES = 128;
const REPORT_EVERY_MS = 1000;
/** Evictions that an agent's log names in that time. More lines would push out the failures that explain the dead letters. */
const NAMED_MAX = 10;
const EVICTED =
  "because the partition has more than limits.deadLettersMax, deadLetterBytesMax or largeDeadLetterBytesMax";
const UNNAMED = `evicted more than ${NAMED_MAX} dead letters in a second, ${EVICTED}. The metric caxton_dead_letters_evicted_total counts them`;
const FORGOTTEN =
  "forgot the ids of the namespace's oldest webhooks before limits.webhookWindowMs had passed: raise limits.clientIdBytesMax";

export class OwnerLimits {
  readonly #processor: PartitionProcessor;
  #isEvicting = false;
  readonly #reportPeriod = new Throttle(REPORT_EVERY_MS);
  /** Number of evictions in this period, by agent. */
  readonly #evictions = new Map<string, number>();
  readonly #webhookReports = new Throttle(REPORT_EVERY_MS);
  /** The node's limits, raised to fit the dead letters present at opening, so that a takeover by a node with lower limits deletes none. */
  deadLetterLimits: DeadLetterLimits = {
    deadLettersMax: Infinity,
    deadLetterBytesMax: Infinity,
    largeDeadLetterBytesMax: 0,
  };

  constructor(processor: PartitionProcessor) {
    this.#processor = processor;
  }

  /** Called when the partition takes up work. */
  opened(): void {
    const { state, ports } = this.#processor;
    // Raises the limits only with `loggedLimits`. An earlier release may have evicted the excess letters without logging it, and would skip their retries.
    const isLogged = supports(state.clusterVersion, "loggedLimits");
    const { deadLetters } = state;
    const [size, bytes] = isLogged
      ? [deadLetters.size, deadLetters.countedBytes(ports.limits)]
      : [0, 0];
    this.deadLetterLimits = {
      deadLettersMax: Math.max(ports.limits.deadLettersMax, size),
      deadLetterBytesMax: Math.max(ports.limits.deadLetterBytesMax, bytes),
      largeDeadLetterBytesMax: ports.limits.largeDeadLetterBytesMax,
    };
    this.applySettings();
  }

  /** Called when the partition is opened, and when its cluster version has risen. */
  applySettings(): void {
    const processor = this.#processor;
    const settings = stateSettingsOf(processor.ports.limits);
    const isLogged = supports(processor.state.clusterVersion, "loggedLimits");
    if (isLogged) processor.state.deadLetters.countForSenders();
    if (isLogged) processor.control({ kind: "settings", settings });
    else processor.state.clients.configure(settings);
  }

  /** Called in each round of the worker's loop while the partition is open, before its frame is sealed. */
  step(): void {
    this.evictDeadLetters();
    this.#reportForgottenWebhooks();
  }

  #reportForgottenWebhooks(): void {
    const { state, ports, clock } = this.#processor;
    const { forgotten } = state.clients.webhooks.receipts;
    if (forgotten.size === 0 || !this.#webhookReports.isDue(clock.elapsedMs())) return;
    for (const { name, namespace, revision } of state.agents.values()) {
      // A log line needs an address, but a receipt does not identify its actor. So this reports to each agent of the namespace that receives webhooks.
      if (
        forgotten.has(namespace) &&
        revision.manifest.http.some((route) => route.idHeader ?? route.signature)
      )
        ports.logError(escapeAddress(name), FORGOTTEN);
    }
    forgotten.clear();
  }

  /** Called by `step`, and before each retry of a dead letter. */
  evictDeadLetters(): void {
    const { state, frames } = this.#processor;
    const limits = this.deadLetterLimits;
    if (this.#isEvicting || !state.deadLetters.exceeds(limits)) return;
    this.#isEvicting = true;
    // Chooses the letters only once there is space, because a retry or a drop that was also waiting for space may remove some of them first.
    frames.whenSpace(SMALL_ENTRY_BYTES, () => {
      this.#isEvicting = false;
      const countMax = Math.floor(frames.writer.freeBytes / EVICTION_BYTES);
      const seqs = state.deadLetters.excess(limits, countMax);
      for (const seq of seqs) {
        this.#reportEviction(state.deadLetters.get(seq)!);
        frames.writer.control(encodeControl({ kind: "dead-letter-drop", seq, isEvicted: true }));
        state.deadLetters.evict(seq);
      }
      this.evictDeadLetters();
    });
  }

  #reportEviction({ envelope, code }: DeadLetterRecord): void {
    const { ports, clock } = this.#processor;
    if (this.#reportPeriod.isDue(clock.elapsedMs())) this.#evictions.clear();
    const receiver = receiverOf(envelope);
    const agent = agentOf(receiver);
    const earlier = this.#evictions.get(agent) ?? 0;
    this.#evictions.set(agent, earlier + 1);
    if (earlier > NAMED_MAX) return;
    const named = `evicted the dead letter of the message ${idOf(envelope)} (${code}), ${EVICTED}`;
    ports.logError(receiver, earlier < NAMED_MAX ? named : UNNAMED);
  }
}
