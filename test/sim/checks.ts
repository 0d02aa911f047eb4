/** Everything that must hold: at each durable frame, now and then during the run, and at its end. */
import { TRAIT } from "../../src/actors/partition/state/agent-sleepers.ts";
import { erasedKeyOf } from "../../src/actors/partition/state/client-message.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { envelopeParts } from "../../src/actors/message/envelope.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import type { ClientResult } from "../../src/actors/partition/state/client-result.ts";
import { readFrameHeader } from "../../src/storage/frame-codec.ts";
import { awakeCopyOf, type BlobOf } from "../support/sleepers.ts";
import { EPHEMERAL } from "./agents.ts";
import type { Clients } from "./clients.ts";
import type { Branch, Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import { History, lostTail } from "./history.ts";
import type { Durable, LostTail } from "./history.ts";
import { Ledger, type LedgerPorts } from "./ledger.ts";
import type { Operator } from "./operator.ts";
import { tokenOf } from "./plan.ts";
import type { SendStream } from "./send-stream.ts";
import { Shadow } from "./shadow.ts";
import { REENTRANT } from "./agents.ts";
import { ACTORS_MAX, checkCounts } from "./quotas.ts";
import { checkSplit } from "./split-check.ts";
import { clientIds, difference } from "./state-dump.ts";
import type { Swarm } from "./swarm.ts";

/** Share of the commits after which the live state is compared with the log. */
const COMPARED = 0.02;
/** Wall clocks show whole milliseconds, so each new owner of a partition may gain one. */
const ROUNDING_MS = 100;
/** Faults that end processes. */
const CRASHES = ["kills", "powerLosses", "workerKills", "takeovers"] as const;

const openings = new WeakMap<PartitionProcessor, ReturnType<typeof watchOpened>>();

/** Returns the first committed frame, and collects the keys of retried messages. After its reply, the entry of one looks like any other. */
function watchOpened({ frames, state }: PartitionProcessor) {
  const { clients } = state;
  // The recovery may have replayed the retry of a message that is still pending.
  const pending = clientIds(state).filter(({ outcome }) => outcome === undefined);
  const retried = new Set(pending.flatMap(({ key }) => [key, erasedKeyOf(key)]));
  const reopen = clients.reopen.bind(clients);
  clients.reopen = (message, nowMs) => {
    retried.add(message.key).add(erasedKeyOf(message.key));
    reopen(message, nowMs);
  };
  return { openedAt: frames.committedFrameNo, retried };
}

export interface ChecksPorts extends LedgerPorts {
  readonly swarm: Swarm;
  readonly coverage: Coverage;
  readonly random: SeededRandom;
  readonly incarnation: number;
  readonly blob: BlobOf;
}

export class Checks {
  ledger: Ledger;
  private readonly ports: ChecksPorts;
  private shadows: Shadow[];
  private readonly history = new History();
  private readonly diverged = new Set<string>();

  constructor(ports: ChecksPorts) {
    this.ports = ports;
    this.ledger = new Ledger(ports);
    this.shadows = this.newShadows();
  }

  private newShadows(): Shadow[] {
    const { swarm, incarnation } = this.ports;
    const revision = (id: number): AgentRevision => this.ports.revision(id);
    return Array.from(
      { length: swarm.partitions },
      (_, id) => new Shadow(id, swarm, incarnation, revision),
    );
  }

  /** Called when a frame has become durable. */
  durable(durable: Durable): void {
    this.history.add(durable);
    this.apply(durable);
    this.checkElapsed(durable);
  }

  /** Checks that a difference between the clocks of two nodes does not count as time when a partition moves. */
  private checkElapsed({ partition, frame }: Durable): void {
    const { swarm, coverage } = this.ports;
    if (swarm.faults.has("clockJumps") || coverage.counts.has("opened with unknown clocks")) return;
    const [{ elapsedMs }, nowMs] = [readFrameHeader(frame), this.ports.nowMs()];
    promise(
      elapsedMs <= nowMs + ROUNDING_MS,
      () => `${elapsedMs} ms have passed in partition ${partition}, but only ${nowMs} in the run`,
    );
  }

  private apply({ partition, sequence, frame }: Durable): void {
    this.ledger.apply(partition, sequence, frame);
    this.shadows[partition]!.apply(sequence, frame);
  }

  /** Called when the servers have lost frames. Starts again with the remaining frames, and returns what is lost. */
  tailLost(): LostTail {
    const before = this.ledger;
    this.history.keep(({ partition, sequence, frame }) => {
      return this.ports.frame(partition, sequence) === frame;
    });
    this.ledger = before.anew();
    this.shadows = this.newShadows();
    for (const durable of this.history.frames) this.apply(durable);
    const lost = lostTail(before, this.ledger);
    this.ledger.inherit(before);
    return lost;
  }

  // --- During the run -----------------------------------------------------------------------------------

  committed(processor: PartitionProcessor): void {
    const { limits } = processor.ports;
    const { openedAt, retried } = openings.getOrInsertComputed(processor, watchOpened);
    // A recovery and the retry of a dead letter may add more ids, but none is accepted beyond the limit.
    const accepted = clientIds(processor.state).filter(
      ({ frame, key }) => frame > openedAt && !retried.has(key),
    ).length;
    promise(
      accepted <= limits.clientIdsMax,
      () => `${accepted} client ids of ${limits.clientIdsMax}`,
    );
    if ([...processor.state.actors].some(({ inbox }) => inbox.pages.length > 0))
      this.ports.coverage.hit("mailbox with pages");
    if (this.ports.swarm.hasQuotas) checkCounts(processor.state, this.ports.coverage);
    if (this.ports.random.chance(COMPARED)) this.compare(processor, "state compared live");
  }

  /**
   * Checks that the live state equals the state recovered from the log. Skips the check if a part of the live state is
   * not durable.
   */
  compare(processor: PartitionProcessor, branch: Branch): void {
    const { frames } = processor;
    const shadow = this.shadows[processor.id]!;
    const isQuiet = frames.stateFrameNo === frames.committedFrameNo && !frames.hasWaiting;
    if (!isQuiet || shadow.frames !== frames.committedFrameNo) return;
    this.ports.coverage.hit(branch);
    this.noteSleepers(processor.state);
    const revision = (id: number): AgentRevision => this.ports.revision(id);
    const { blob } = this.ports;
    const found = difference(awakeCopyOf(processor.state, revision, blob), shadow.state, shadow);
    promise(found === undefined, () => `partition ${processor.id}: ${found ?? ""}`);
    checkSplit(processor.state, revision, blob);
  }

  private noteSleepers({ agents }: PartitionState): void {
    const { coverage } = this.ports;
    for (const { sleepers } of agents.values()) {
      for (const { actors, flags, point, deployment } of sleepers?.cohorts.values() ?? []) {
        if (actors === 0) continue;
        coverage.hit("sleeper compared");
        // A handler that awaits no reply awaits a timer.
        if ((flags & (TRAIT.handlers | TRAIT.asks)) === TRAIT.handlers)
          coverage.hit("sleeper with a timer");
        if (flags & TRAIT.handlers) coverage.hit("sleeper with an open handler");
        if (flags & TRAIT.mail) coverage.hit("sleeper with mail");
        if (point !== undefined) coverage.hit("sleeper with a restore point");
        if (deployment < sleepers!.newestDeployment) coverage.hit("sleeper missed a deployment");
      }
    }
  }

  /** Returns true if the partition has seen its whole log. Otherwise, another node has taken it over. */
  isAtEnd({ id, frames }: PartitionProcessor): boolean {
    return this.shadows[id]!.frames === frames.committedFrameNo;
  }

  /** Called when an answer leaves for a client. */
  leaving(result: ClientResult, reply: Buffer | undefined): void {
    if (reply === undefined) return;
    const { sender, receiver } = envelopeParts(reply, 0);
    const isLogged = !reply.toString("latin1", sender, receiver).startsWith(EPHEMERAL);
    const id = tokenOf(reply, 0);
    promise(
      !isLogged || this.ledger.replies.has(id),
      () => `the reply ${id} to request ${result.requestId} left before it was durable`,
    );
  }

  /** Called when a replay had other effects than the logged turn. */
  replayDiverged(actor: string): void {
    this.diverged.add(actor);
  }

  // --- At the end ---------------------------------------------------------------------------------------

  end(processors: readonly PartitionProcessor[], clients: Clients, sends: SendStream): void {
    for (const processor of processors) {
      this.compare(processor, "state compared live");
      const { deadLetters } = processor.state;
      promise(
        !deadLetters.exceeds(processor.ownerLimits.deadLetterLimits),
        () => "too many dead letters",
      );
      const { incoming, outgoing } = processor.state.contents;
      promise(incoming.size + outgoing.size === 0, () => "parts of a content are left behind");
      const { evicted } = deadLetters;
      if (evicted > 0) this.ports.coverage.hit("dead letter evicted", evicted);
    }
    const untaken = this.ledger.untaken();
    promise(untaken.length === 0, () => untaken.join("\n"));
    sends.checkEnd(this.ledger.accepted);
    for (const token of clients.acked) {
      promise(
        clients.isUnlogged(token) || this.ledger.accepted.has(token),
        () => `${token} was acknowledged and is lost`,
      );
    }
    for (const token of this.ledger.born) this.checkEnded(token);
    this.checkPoison(clients);
    this.checkCallers();
    this.checkActorsMax();
    for (const actor of this.diverged) {
      promise(this.ledger.drifted.has(actor), () => `${actor} diverged and never drifted`);
    }
  }

  /** Whether the durable log has an open ask with this number. */
  hasAsk(partition: number, ask: number): boolean {
    return this.shadows[partition]!.state.asks.has(ask);
  }

  /** Checks that cancelled handlers have ended, and that a message whose cancellation was `removed` was never handled. */
  checkCancelled({ withdrawn: reported, retried }: Operator): void {
    const { ledger, ports } = this;
    const logged = new Set(this.shadows.flatMap(({ withdrawn }) => [...withdrawn]));
    const lost = ports.swarm.faults.has("tailLosses") ? [] : [...reported.difference(logged)];
    promise(lost.length === 0, () => `the cancellation of ${lost.join()} was reported and is lost`);
    for (const { handlers, address } of this.shadows.flatMap(({ state }) => [...state.actors])) {
      const isOver = handlers.values().every(({ isCancelled }) => !isCancelled);
      promise(isOver, () => `a cancelled handler of ${address} has never ended`);
    }
    for (const token of logged) {
      ports.coverage.hit("waiting message cancelled");
      const isShared =
        ledger.mayBeShared(token) || retried.values().some((one) => token.startsWith(one));
      promise(
        isShared || !ledger.handled.has(token),
        () => `${token} was cancelled while it waited, and was handled`,
      );
    }
  }

  private checkEnded(token: string): void {
    const isDead = this.shadows.some(
      ({ deadLettered, removed, withdrawn }) =>
        deadLettered.has(token) || removed.has(token) || withdrawn.has(token),
    );
    promise(
      isDead || this.ledger.handled.has(token),
      () => `${token} was neither handled nor is it a dead letter`,
    );
  }

  /** Several nodes can exceed the quota, and so can a node while it recovers partitions. */
  private checkActorsMax(): void {
    const { hasQuotas, nodes, faults } = this.ports.swarm;
    if (!hasQuotas || nodes > 1 || faults.size > 0) return;
    const actors = this.shadows.flatMap(({ state }) => [
      ...(state.agents.get(REENTRANT)?.actors ?? []),
    ]);
    promise(actors.length <= ACTORS_MAX, () => `${REENTRANT} has ${actors.length} actors`);
  }

  /** Checks that exactly those messages were refused that their receivers did not allow when they arrived. */
  private checkCallers(): void {
    for (const [partition, { deadLettered }] of this.shadows.entries()) {
      const { refused, allowed } = this.ledger.doorsOf(partition);
      for (const token of refused) {
        const isKeptOut = allowed.has(token) || !this.ledger.handled.has(token);
        promise(isKeptOut, () => `${token} was handled, although its sender was not allowed`);
      }
      for (const [token, { code }] of deadLettered) {
        const isRight = code !== "CALLER_NOT_ALLOWED" || refused.has(token);
        promise(isRight, () => `${token} was refused, although its sender was allowed`);
      }
    }
  }

  private checkPoison({ poison }: Clients): void {
    const { swarm, coverage } = this.ports;
    // Other messages may be blamed if the process also crashes for other reasons, or if a single crash is enough. A
    // repeated recovery may count as a crash. In a cluster, each unplanned move of
    // a partition counts as a crash.
    const isAlone =
      swarm.nodes === 1 &&
      swarm.crashesPerMessageMax > 1 &&
      !coverage.counts.has("recovery of a partition repeated") &&
      CRASHES.every((fault) => !swarm.faults.has(fault));
    for (const { deadLettered } of this.shadows) {
      for (const [token, { code, crashMarkers }] of deadLettered) {
        if (code !== "PROCESS_CRASH") continue;
        promise(
          !isAlone || poison.has(token),
          () => `${token} is innocent and was blamed for ${crashMarkers} crashes`,
        );
      }
    }
  }
}
