/**
 * Writes a partition's state as a checkpoint, which checkpoint-reader.ts reads. docs/internals/storage-format.md describes the
 * format. Ephemeral actors are left out, because they have no state after a restart.
 */
import { type ClusterFeature, supports } from "../../../base/cluster-version.ts";
import { writeSleepers } from "../sleep/sleep-checkpoint.ts";
import type { Actor, ActorPhase } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { writeAskCancellation, writeOwedRequests } from "../state/ask-cancellation.ts";
import { sleeperPacksOf } from "../state/sleepers.ts";
import { writeHandlers, writeMessage, writePages, writeState, writeTimers } from "./actor-image.ts";
import type { ClientEntry } from "../state/client-ids.ts";
import type { DeadLetterRecord } from "../state/dead-letter-store.ts";
import type { PartitionLogEnd } from "../frames/frame-pipeline.ts";
import { type GradualContent, GradualWriter } from "./gradual-writer.ts";
import type { Pack } from "../state/image-packs.ts";
import type { Outbox } from "../state/outbox.ts";
import { writeTask } from "../state/pending-task.ts";
import { PENDING_RESTORES } from "../state/restore-point.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { sequenceOf } from "../state/turn-index.ts";
import { isFull } from "../state/webhook-receipts.ts";
import { writeFlags } from "./flag-checkpoint.ts";

export const CHECKPOINT_MAGIC = 0x31504b43; // "CKP1"
export const CHECKPOINT_VERSION = 15;

/** The checkpoint version for each cluster feature, newest first. With none of them, the version is 7 if an actor has a short request, else 6. */
const VERSIONS = [
  ["tasks", CHECKPOINT_VERSION],
  ["cancellation", 14],
  ["largeContents", 13],
  ["sleepers", 12],
  ["loggedLimits", 11],
  ["namespaces", 10],
  ["rollouts", 9],
  ["storedVersion", 8],
] as const;

const PHASE_FREE = 0;
export const PHASE_BACKOFF = 1;
export const PHASE_QUARANTINED = 2;

export const REQUEST_MAY_HAVE_LEFT = 1;
export const REQUEST_IS_SHORT = 2;
export const REQUEST_HAS_TIME = 4;

const OUTCOME_NONE = 0;
export const OUTCOME_REPLY = 1;
export const OUTCOME_FAILURE = 2;

export interface WrittenCheckpoint {
  readonly content: GradualContent;
  /** Number of the lowest log frame that is still needed together with this checkpoint. */
  readonly logFloor: number;
  /** Packs that the checkpoint references, with the number of bytes that are in use in each. */
  readonly packs: ReadonlyMap<Pack, number>;
  /** Number of the oldest turn that is not included in an actor image, or Infinity if the images include all turns. */
  readonly oldestTurn: number;
  /** Ids of the agent revisions that the checkpoint references. */
  readonly revisions: ReadonlySet<number>;
}

/** The partition that can read a checkpoint. */
type Target = Pick<PartitionState, "id" | "partitions">;

/** Age up to which a large reply is kept although the log must be trimmed. It allows for the first delivery, and before an erasure also for retries. */
const REPLY_MS_MAX = { "full-log": 3000, erasure: 120_000 };

class CheckpointWriter {
  private readonly state: PartitionState;
  private readonly writer = new GradualWriter();
  private readonly packs = new Map<Pack, number>();
  private readonly revisions = new Set<number>();
  private logFloor: number;
  private oldestTurn = Infinity;

  constructor(state: PartitionState, stateFrameNo: number) {
    this.state = state;
    this.logFloor = stateFrameNo + 1;
  }

  write(log: PartitionLogEnd, all: Iterable<Actor>, target: Target): WrittenCheckpoint {
    const { state, writer } = this;
    const agents = [...state.agents.values()];
    const actors = [...all].filter((actor) => !actor.agent.isEphemeral);
    writer.u32(CHECKPOINT_MAGIC);
    const [, version] = VERSIONS.find(([feature]) => this.has(feature)) ?? [];
    if (version !== undefined) {
      writer.u32(version);
      writer.u32(state.clusterVersion);
    } else writer.u32(actors.some((actor) => actor.shortRequests > 0) ? 7 : 6);
    // The id makes the checkpoints of two partitions with equal state different blobs. If they were the same blob, one
    // partition could delete the checkpoint of the other.
    writer.u32(target.id);
    writer.f64(log.lastFrameNo);
    writer.u32(log.lastCrc);
    writer.u32(log.epoch);
    for (const actor of actors) {
      this.survey(actor);
      if (actor.restorePoint !== undefined) this.survey(actor.restorePoint.saved);
    }
    for (const outbox of state.outboxes.values()) this.surveyOutbox(outbox);
    this.surveySleepers();
    this.surveyParts();
    this.counters();
    const packs = [...this.packs.keys()];
    writer.list(packs, ({ sha256, length }) => {
      writer.latin1(sha256!);
      writer.u32(length);
    });
    if (this.has("sleepers")) for (const { number } of packs) writer.u32(number);
    writer.list(agents, (share) => {
      writer.latin1(share.name);
      this.revision(share);
      writer.f64(share.drainUntilMs);
      writer.option(share.suspended, (reason) => writer.utf8(reason));
      writer.f64(share.messagesHandled);
      writer.f64(share.messagesFailed);
      writer.list(share.schedules, ([name, { doneMs, lastRunMs, isPaused }]) => {
        writer.latin1(name);
        writer.f64(doneMs);
        writer.f64(lastRunMs);
        writer.u8(isPaused ? 1 : 0);
      });
      if (this.has("rollouts")) this.rollout(share);
      if (this.has("loggedLimits")) writer.u8(share.boundsWayBack ? 1 : 0);
      if (this.has("actorEnds")) writer.u8(Number(share.hasEndedActors));
    });
    const agentIndex = new Map(agents.map((share, i) => [share, i]));
    const packIndex = new Map(packs.map((pack, i) => [pack, i]));
    writer.list(actors, (actor) => {
      writer.u32(agentIndex.get(actor.agent)!);
      this.actor(actor, packIndex);
      if (this.has("rollouts")) this.versions(actor, packIndex);
      if (!this.has("sleepers")) return;
      for (const each of [actor.activeMs, actor.newestSeq, actor.firstPosition]) writer.f64(each);
      writer.u8(actor.isEnding ? 1 : actor.isNearMemoryLimit ? 2 : 0);
      writePages(writer, actor.inbox.pages);
    });
    const actorIndex = new Map(actors.map((actor, i) => [actor, i]));
    writer.list(
      [...state.asks.values()].filter(({ actor }) => actorIndex.has(actor)),
      (ask) => {
        writer.f64(ask.number);
        writer.u32(actorIndex.get(ask.actor)!);
        writer.f64(ask.rootSeq);
        writer.f64(ask.deadlineMs);
        writer.option(ask.request, ({ envelope, isShort, mayHaveLeft, turnNowMs }) => {
          writer.u8(
            (mayHaveLeft ? REQUEST_MAY_HAVE_LEFT : 0) |
              (isShort ? REQUEST_IS_SHORT : 0) |
              (turnNowMs === undefined ? 0 : REQUEST_HAS_TIME),
          );
          writer.constantBlock(envelope);
          if (turnNowMs !== undefined) writer.f64(turnNowMs);
        });
        if (this.has("cancellation")) writeAskCancellation(writer, ask);
        if (this.has("tasks")) writer.option(ask.task, (task) => writeTask(writer, task));
      },
    );
    this.rest();
    if (this.has("rollouts")) writeFlags(writer, agents, actors);
    if (this.has("namespaces")) this.namespaces();
    if (this.has("sleepers")) {
      writer.u32(target.partitions);
      writeSleepers(writer, state.sleepers, agents, (of) => this.revision(of));
    }
    if (this.has("largeContents")) state.contents.write(writer);
    if (this.has("cancellation")) writeOwedRequests(writer, state.owedRequests);
    if (this.has("webhookReceipts")) this.receipts();
    const { logFloor, oldestTurn, revisions } = this;
    return { content: writer.content(), logFloor, packs: this.packs, oldestTurn, revisions };
  }

  private receipts(): void {
    const { writer } = this;
    const { blocks } = this.state.clients.webhooks.receipts;
    if (blocks.length === 0) return;
    writer.list(blocks, (block) => {
      writer.latin1(block.namespace);
      writer.u32(block.count);
      writer.u32(block.newestSeconds);
      if (isFull(block)) writer.constantBlock(block.slots);
      else writer.block(block.slots);
    });
  }

  private namespaces(): void {
    this.writer.f64(this.state.namespaceGeneration);
    this.writer.utf8(JSON.stringify([...this.state.namespaces]));
  }

  private rollout({ generation, canary, restoreAtMs }: AgentShare): void {
    const { writer } = this;
    writer.f64(generation);
    writer.option(canary, (some) => {
      this.revision(some);
      writer.f64(some.percent);
    });
    writer.option(restoreAtMs, (atMs) => writer.f64(atMs));
  }

  private versions(actor: Actor, packIndex: ReadonlyMap<Pack, number>): void {
    const { writer } = this;
    writer.option(actor.pin, (pin) => {
      this.revision(pin);
      writer.u8(pin.isByManifest ? 1 : 0);
    });
    writer.option(actor.failedUpgrade, (reason) => writer.utf8(reason));
    writer.option(actor.restorePoint, ({ saved, replacedBy, untilMs, announced }) => {
      writer.u32(replacedBy);
      writer.f64(untilMs);
      this.revision(saved);
      this.memory(saved, packIndex);
      writeTimers(writer, saved.timers.values());
      if (this.has("restorePointsByDeployment"))
        writer.option(announced, (some) => writer.u8(PENDING_RESTORES.indexOf(some)));
    });
  }

  private revision({ revision: { id } }: Pick<Actor, "revision">): void {
    this.revisions.add(id);
    this.writer.u32(id);
  }

  /** Records which pack and which log frames the actor needs. */
  private survey(actor: Actor): void {
    if (actor.image !== undefined) this.use(actor.image.ref.pack, actor.image.ref.length);
    for (const { pack, length } of actor.inbox.pages)
      this.use(this.state.images.byNumber(pack), length);
    const numbers = actor.turns.numbers();
    if (numbers.length === 0) return;
    this.oldestTurn = Math.min(this.oldestTurn, numbers[0]!);
    for (const number of numbers) {
      const { turn, message } = actor.turns.turn(number);
      this.logFloor = Math.min(this.logFloor, sequenceOf(turn), sequenceOf(message));
    }
  }

  private use(pack: Pack, bytes: number): void {
    this.packs.set(pack, (this.packs.get(pack) ?? 0) + bytes);
  }

  private surveySleepers(): void {
    const { images, sleepers } = this.state;
    for (const [number, bytes] of sleeperPacksOf(this.state))
      this.use(images.byNumber(number), bytes);
    const { parts, unfinished } = sleepers.index;
    for (const pack of [...parts.map((part) => part.pack), ...unfinished])
      this.packs.set(pack, pack.length);
  }

  private surveyParts(): void {
    const { contents, clients, time, local, logFloor } = this.state;
    const servedMs = Math.max(time.entryMs, time.elapsedMs) - time.pausedMs;
    const ageMsMax = local.trimsFor ? REPLY_MS_MAX[local.trimsFor] : Infinity;
    this.logFloor = Math.min(this.logFloor, clients.oldestFrame(servedMs, ageMsMax, logFloor));
    if (local.trimsFor !== "full-log")
      this.logFloor = Math.min(this.logFloor, Math.max(logFloor, contents.oldestFrame));
  }

  private surveyOutbox(outbox: Outbox): void {
    const [oldest] = outbox.from(outbox.firstN, 1);
    if (oldest !== undefined) this.logFloor = Math.min(this.logFloor, sequenceOf(oldest.position));
  }

  private counters(): void {
    const { state, writer } = this;
    const numbers = [
      this.logFloor,
      state.time.lastNowMs,
      state.time.elapsedMs,
      state.time.wallMs,
      state.time.pausedMs,
      state.lastSeq,
      state.nextSendNo,
      state.counters.turns,
      state.counters.turnsFailed,
      state.deadLetters.evicted,
    ];
    for (const number of numbers) writer.f64(number);
    writer.list(state.cursors, ([source, n]) => {
      writer.u32(source);
      writer.f64(n);
    });
    writer.u32(state.stream.incarnation);
    writer.f64(state.stream.upTo);
    writer.u32(state.stream.upToS);
    writer.list(state.stream.waiting, (n) => writer.f64(n));
    writer.list(state.outboxes, ([destination, outbox]) => {
      writer.u32(destination);
      writer.f64(outbox.firstN - 1);
      writer.list(outbox.from(outbox.firstN, Infinity), ({ position, length }) => {
        writer.f64(position);
        writer.u32(length);
      });
    });
  }

  private actor(actor: Actor, packIndex: ReadonlyMap<Pack, number>): void {
    const { writer } = this;
    writer.latin1(actor.address);
    this.revision(actor);
    this.phase(actor.phase);
    writer.f64(actor.turnsTotal);
    writer.f64(actor.restartsTotal);
    writer.list(actor.restartTimesMs, (at) => writer.f64(at));
    this.memory(actor, packIndex);
    writeHandlers(writer, actor.handlers.values());
    writer.list(actor.inbox, (message) => writeMessage(writer, message));
    writer.list(actor.answers, (message) => writeMessage(writer, message));
    writeTimers(writer, actor.timers.values());
  }

  private memory(actor: Actor, packIndex: ReadonlyMap<Pack, number>): void {
    const { writer } = this;
    writer.option(actor.image, ({ ref }) => {
      writer.u32(packIndex.get(ref.pack)!);
      writer.u32(ref.offset);
      writer.u32(ref.length);
    });
    writeState(writer, actor.state);
    writer.option(actor.baseState, (base) => writeState(writer, base));
    writer.list(actor.turns.numbers(), (number) => {
      const { turn, message, messageBytes } = actor.turns.turn(number);
      writer.f64(turn);
      writer.f64(message);
      writer.u32(messageBytes);
    });
  }

  private phase(phase: ActorPhase): void {
    const { writer } = this;
    switch (phase.kind) {
      case "backoff":
        writer.u8(PHASE_BACKOFF);
        writer.f64(phase.retryAtMs);
        return;
      case "quarantined":
        writer.u8(PHASE_QUARANTINED);
        writer.latin1(phase.code);
        writer.utf8(phase.reason);
        return;
      default:
        writer.u8(PHASE_FREE);
    }
  }

  private has(feature: ClusterFeature): boolean {
    return supports(this.state.clusterVersion, feature);
  }

  private rest(): void {
    const { state, writer } = this;
    if (this.has("loggedLimits")) {
      writer.option(state.settings, (settings) => writer.utf8(JSON.stringify(settings)));
    }
    const numbers = this.has("socketNumbers")
      ? state.socketKeys.entries((address) => state.actorByAddress(address))
      : [];
    writer.list([...state.clients.values(), ...numbers], (entry) => this.client(entry));
    writer.list(state.deadLetters.values(), (record) => this.deadLetter(record));
    const undelivered = [...state.undelivered()].filter(({ message }) => message.logPosition >= 0);
    writer.list(undelivered, ({ message, code }) => {
      writer.latin1(code);
      writeMessage(writer, message);
    });
    if (!this.has("sendTickets")) return;
    writer.list(state.clients.routed.routers, ([key, { floor, newestMs, accepted }]) => {
      for (const number of [key, floor, newestMs]) writer.f64(number);
      writer.list(accepted, (n) => writer.f64(n));
    });
  }

  private client({ key, digest, wantsReply, keptFromMs, frame, outcome }: ClientEntry): void {
    const { writer } = this;
    writer.latin1(key);
    writer.u32(digest);
    writer.u8(wantsReply ? 1 : 0);
    writer.f64(keptFromMs);
    writer.f64(frame);
    switch (outcome?.kind) {
      case undefined:
        writer.u8(OUTCOME_NONE);
        return;
      case "reply":
        writer.u8(OUTCOME_REPLY);
        writer.constantBlock(outcome.envelope);
        return;
      case "failure":
        writer.u8(OUTCOME_FAILURE);
        writer.latin1(outcome.code);
        writer.utf8(outcome.reason);
        return;
    }
  }

  private deadLetter(record: DeadLetterRecord): void {
    const { writer } = this;
    writer.f64(record.seq);
    writer.f64(record.logPosition);
    writer.u32(record.attempts);
    writer.f64(record.atMs);
    writer.latin1(record.code);
    writer.utf8(record.reason);
    writer.constantBlock(record.envelope);
  }
}

/** Writes a checkpoint with the state after frame `log.lastFrameNo`. The state must not include any later change. */
export function writeCheckpoint(
  state: PartitionState,
  log: PartitionLogEnd,
  actors: Iterable<Actor> = state.actors,
  target: Target = state,
): WrittenCheckpoint {
  return new CheckpointWriter(state, log.lastFrameNo).write(log, actors, target);
}
