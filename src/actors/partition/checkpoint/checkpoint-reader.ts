/** Restores a partition's state from a checkpoint that checkpoint-writer.ts has written. */
import { BinaryReader } from "../../message/binary.ts";
import { invariant } from "../../../base/assert.ts";
import { checkClusterVersion } from "../../../base/cluster-version.ts";
import { CaxtonError } from "../../../base/errors.ts";
import { hashAddressText } from "../../message/address.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { readSleepers } from "../sleep/sleep-checkpoint.ts";
import { IDLE } from "../state/actor.ts";
import type { Actor, ActorPhase } from "../state/actor.ts";
import { readHandlers, readMessage, readPages, readState, readTimers } from "./actor-image.ts";
import { AgentShare, type ScheduleProgress } from "../state/agent-share.ts";
import {
  CHECKPOINT_MAGIC,
  CHECKPOINT_VERSION,
  OUTCOME_FAILURE,
  OUTCOME_REPLY,
  PHASE_BACKOFF,
  PHASE_QUARANTINED,
  REQUEST_HAS_TIME,
  REQUEST_IS_SHORT,
  REQUEST_MAY_HAVE_LEFT,
} from "./checkpoint-writer.ts";
import type { PartitionLogEnd } from "../frames/frame-pipeline.ts";
import { readAskCancellation, readOwedRequests } from "../state/ask-cancellation.ts";
import { placeIn } from "../state/client-message.ts";
import type { ClientOutcome } from "../state/client-ids.ts";
import type { Pack } from "../state/image-packs.ts";
import type { NamespacesControl } from "../state/namespace-rules.ts";
import { readTask } from "../state/pending-task.ts";
import { PENDING_RESTORES } from "../state/restore-point.ts";
import { Outbox } from "../state/outbox.ts";
import { restorePages } from "../state/paged-mail.ts";
import type { PartitionState, Undeliverable } from "../state/partition-state.ts";
import type { StateSettings } from "../state/state-settings.ts";
import { NO_TURN } from "../state/turn-index.ts";
import { readFlags } from "./flag-checkpoint.ts";

/**
 * Oldest version that this version reads. Version 4 has no HTTP requests, version 5 has no schedules, version 6 has no
 * short requests, version 7 has no cluster version, version 8 has no rollouts, pins, restore points and flags,
 * version 9 has no namespaces, version 10 has no settings and receipts, version 11 has no sleepers, version 12 has no partial contents,
 * version 13 has no cancellations, and version 14 has no tasks.
 */
export const VERSION_MIN = 4;

/** Size of the fixed-length fields between the key and the outcome in a stored client id. */
const CLIENT_FIXED_BYTES = 21;

class CheckpointReader {
  private readonly state: PartitionState;
  private readonly reader: BinaryReader;
  private readonly revision: (id: number) => AgentRevision;
  private version = CHECKPOINT_VERSION;

  constructor(state: PartitionState, content: Buffer, revision: (id: number) => AgentRevision) {
    this.state = state;
    this.reader = new BinaryReader(content);
    this.revision = revision;
  }

  read(): PartitionLogEnd {
    const { state, reader } = this;
    const log = this.header();
    this.counters();
    const blobs = reader.list(() => [reader.latin1(), reader.u32()] as const);
    const packs = blobs.map(([sha256, length]) =>
      state.images.known(sha256, length, this.version >= 12 ? reader.u32() : undefined),
    );
    const agents = reader.list(() => this.agent());
    const actors = reader.list(() => this.actor(agents[reader.u32()]!, packs));
    reader.list(() => {
      this.ask(actors);
    });
    this.rest();
    if (this.version >= 9) readFlags(reader, agents, actors);
    if (this.version >= 10) this.namespaces();
    if (this.version >= 12) this.checkCount(reader.u32());
    if (this.version >= 12) readSleepers(reader, state, agents, () => this.readRevision());
    if (this.version >= 13) state.contents.read(reader);
    if (this.version >= 14) readOwedRequests(reader, state.owedRequests);
    if (this.version >= 11 && !reader.isAtEnd) this.receipts();
    reader.end();
    return log;
  }

  /** With another number of partitions, messages would reach partitions that lack their receivers. */
  private checkCount(partitions: number): void {
    if (partitions === this.state.partitions) return;
    const text = `A checkpoint is one of ${partitions} partitions, not of ${this.state.partitions}.`;
    throw new CaxtonError("STORAGE_CORRUPT", text);
  }

  private receipts(): void {
    const { reader, state } = this;
    reader.list(() => {
      const [namespace, count, newestSeconds] = [reader.latin1(), reader.u32(), reader.u32()];
      const stored = reader.block();
      if (!state.local.keepsClientIds) return;
      const slots = Buffer.from(stored);
      state.clients.webhooks.receipts.blocks.push({ namespace, slots, count, newestSeconds });
    });
  }

  private namespaces(): void {
    const generation = this.reader.f64();
    const rules = JSON.parse(this.reader.utf8()) as NamespacesControl["rules"];
    this.state.setNamespaces({ generation, rules });
  }

  private header(): PartitionLogEnd {
    const { reader } = this;
    if (reader.u32() !== CHECKPOINT_MAGIC) {
      throw new CaxtonError("STORAGE_CORRUPT", "A checkpoint does not begin with CKP1.");
    }
    const version = (this.version = reader.u32());
    if (version < VERSION_MIN || version > CHECKPOINT_VERSION) {
      throw new CaxtonError(
        version > CHECKPOINT_VERSION ? "STORAGE_FORMAT_NEWER" : "STORAGE_FORMAT_OLDER",
        `A checkpoint has format ${String(version)}, this version reads ${String(VERSION_MIN)} to ${String(CHECKPOINT_VERSION)}.`,
      );
    }
    if (version >= 8) this.state.clusterVersion = checkClusterVersion(reader.u32(), "A checkpoint");
    const partition = reader.u32();
    invariant(partition === this.state.id, "a checkpoint is of its partition");
    return { lastFrameNo: reader.f64(), lastCrc: reader.u32(), epoch: reader.u32() };
  }

  private counters(): void {
    const { state, reader } = this;
    state.logFloor = reader.f64();
    state.time.lastNowMs = reader.f64();
    state.time.elapsedMs = reader.f64();
    state.time.wallMs = reader.f64();
    state.time.pausedMs = reader.f64();
    state.lastSeq = reader.f64();
    state.nextSendNo = reader.f64();
    state.counters.turns = reader.f64();
    state.counters.turnsFailed = reader.f64();
    state.deadLetters.evicted = reader.f64();
    reader.list(() => state.cursors.set(reader.u32(), reader.f64()));
    state.stream.incarnation = reader.u32();
    state.stream.upTo = reader.f64();
    state.stream.upToS = reader.u32();
    reader.list(() => state.stream.waiting.add(reader.f64()));
    reader.list(() => {
      const destination = reader.u32();
      const acknowledged = reader.f64();
      const entries = reader.list(() => ({ position: reader.f64(), length: reader.u32() }));
      state.outboxes.set(destination, Outbox.restored(acknowledged, entries));
    });
  }

  private readRevision(): AgentRevision {
    const id = this.reader.u32();
    this.state.revisions.add(id);
    return this.revision(id);
  }

  private agent(): AgentShare {
    const { reader, state } = this;
    const name = reader.latin1();
    const share = new AgentShare(name, this.readRevision());
    share.drainUntilMs = reader.f64();
    share.suspended = reader.option(() => reader.utf8());
    share.messagesHandled = reader.f64();
    share.messagesFailed = reader.f64();
    if (this.version >= 6) {
      const readOne = (): [string, ScheduleProgress] => [
        reader.latin1(),
        { doneMs: reader.f64(), lastRunMs: reader.f64(), isPaused: reader.u8() === 1 },
      ];
      share.schedules = new Map(reader.list(readOne));
    }
    if (this.version >= 9) {
      share.generation = reader.f64();
      share.canary = reader.option(() => ({
        revision: this.readRevision(),
        percent: reader.f64(),
      }));
      share.restoreAtMs = reader.option(() => reader.f64());
    }
    if (this.version >= 11) share.boundsWayBack = reader.u8() === 1;
    if (this.version >= 12) share.hasEndedActors = reader.u8() === 1;
    state.agents.set(name, share);
    return share;
  }

  private actor(share: AgentShare, packs: readonly Pack[]): Actor {
    const { reader, state } = this;
    const address = reader.latin1();
    const actor = state.addActor(address, hashAddressText(address), share);
    actor.revision = this.readRevision();
    actor.phase = this.phase();
    actor.turnsTotal = reader.f64();
    actor.restartsTotal = reader.f64();
    actor.restartTimesMs = reader.list(() => reader.f64());
    this.memory(actor, packs);
    for (const handler of readHandlers(reader).values()) actor.open(handler);
    reader.list(() => {
      state.restore(actor, actor.inbox, readMessage(reader));
    });
    reader.list(() => {
      state.restore(actor, actor.answers, readMessage(reader));
    });
    for (const timer of readTimers(reader, actor)) state.setTimer(timer);
    if (this.version >= 9) this.versions(actor, packs);
    // Earlier versions don't say when the actor was active, so its idle time begins at the checkpoint.
    actor.activeMs = this.version >= 12 ? reader.f64() : state.time.wallMs;
    if (this.version < 12) return actor;
    actor.newestSeq = reader.f64();
    actor.firstPosition = reader.f64();
    const condition = reader.u8();
    actor.isEnding = condition === 1;
    if (condition === 2) actor.nearLimitPages = actor.revision.manifest.limits.memoryPagesMax;
    restorePages(state, actor, readPages(reader));
    return actor;
  }

  private memory(actor: Actor, packs: readonly Pack[]): void {
    const { reader, state } = this;
    actor.image = reader.option(() => {
      const ref = { pack: packs[reader.u32()]!, offset: reader.u32(), length: reader.u32() };
      return { ref, newestTurn: NO_TURN };
    });
    for (const [key, value] of readState(reader)) state.putState(actor, key, Buffer.from(value));
    const base = reader.option(() => readState(reader));
    // Ignores the base state if the actor has an image. Earlier releases stored both, and the base could hold values that the actor had deleted.
    if (base !== undefined && actor.image === undefined) actor.baseState = copied(base);
    reader.list(() => {
      actor.turns.add(reader.f64(), reader.f64(), reader.u32());
    });
  }

  private versions(actor: Actor, packs: readonly Pack[]): void {
    const { reader, state } = this;
    actor.pin = reader.option(() => ({
      revision: this.readRevision(),
      isByManifest: reader.u8() === 1,
    }));
    actor.failedUpgrade = reader.option(() => reader.utf8());
    actor.restorePoint = reader.option(() => {
      const [replacedBy, untilMs] = [reader.u32(), reader.f64()];
      const saved = state.actors.createSaved(actor, this.readRevision());
      this.memory(saved, packs);
      for (const timer of readTimers(reader, saved)) saved.timers.set(timer.id, timer);
      const announced =
        this.version >= 11 ? reader.option(() => PENDING_RESTORES[reader.u8()]) : undefined;
      return { saved, replacedBy, untilMs, announced };
    });
  }

  private phase(): ActorPhase {
    const { reader } = this;
    switch (reader.u8()) {
      case PHASE_BACKOFF:
        return { kind: "backoff", retryAtMs: reader.f64() };
      case PHASE_QUARANTINED:
        return { kind: "quarantined", code: reader.latin1(), reason: reader.utf8() };
      default:
        return IDLE;
    }
  }

  private ask(actors: readonly Actor[]): void {
    const { reader } = this;
    const [number, actor] = [reader.f64(), actors[reader.u32()]!];
    const [rootSeq, deadlineMs] = [reader.f64(), reader.f64()];
    const readRequest = () => {
      const flags = reader.u8();
      return {
        mayHaveLeft: (flags & REQUEST_MAY_HAVE_LEFT) !== 0,
        isShort: (flags & REQUEST_IS_SHORT) !== 0,
        envelope: Buffer.from(reader.block()),
        turnNowMs: (flags & REQUEST_HAS_TIME) === 0 ? undefined : reader.f64(),
      };
    };
    const request = this.version < 5 ? undefined : reader.option(readRequest);
    const ask = this.state.addAsk(number, actor, rootSeq, deadlineMs, request);
    if (this.version >= 14) readAskCancellation(reader, ask);
    if (this.version >= 15) reader.option(() => this.state.addTask(ask, readTask(reader)));
  }

  private rest(): void {
    const { reader, state } = this;
    if (this.version >= 11) {
      reader.option(() => state.setSettings(JSON.parse(reader.utf8()) as StateSettings));
    }
    reader.list(() => {
      if (state.local.keepsClientIds) this.client();
      else this.skipClient();
    });
    reader.list(() => {
      this.deadLetter();
    });
    reader.list(() => {
      const code = reader.latin1() as Undeliverable["code"];
      state.restoreUndelivered(readMessage(reader), code);
    });
    if (this.version < 8) return;
    reader.list(() => {
      const [key, floor, newestMs] = [reader.f64(), reader.f64(), reader.f64()];
      const accepted = new Set(reader.list(() => reader.f64()));
      state.clients.routed.routers.set(key, { floor, newestMs, accepted });
    });
  }

  private client(): void {
    const { reader, state } = this;
    const [key, digest, wantsReply] = [reader.latin1(), reader.u32(), reader.u8() === 1];
    const [keptFromMs, frame] = [reader.f64(), reader.f64()];
    if (!state.socketKeys.restore(key)) {
      const message = { key, digest, wantsReply, place: placeIn(state, key) };
      state.clients.accept(message, keptFromMs, frame);
    }
    const complete = (outcome: ClientOutcome): void => {
      state.clients.complete(key, outcome, keptFromMs);
    };
    switch (reader.u8()) {
      case OUTCOME_REPLY:
        complete({ kind: "reply", envelope: Buffer.from(reader.block()) });
        return;
      case OUTCOME_FAILURE: {
        const [code, reason] = [reader.latin1(), reader.utf8()];
        complete({ kind: "failure", code, reason });
        return;
      }
      default:
    }
  }

  private skipClient(): void {
    const { reader } = this;
    reader.skip(reader.u32() + CLIENT_FIXED_BYTES);
    const outcome = reader.u8();
    if (outcome === OUTCOME_REPLY || outcome === OUTCOME_FAILURE) reader.skip(reader.u32());
    if (outcome === OUTCOME_FAILURE) reader.skip(reader.u32());
  }

  private deadLetter(): void {
    const { reader } = this;
    const [seq, logPosition] = [reader.f64(), reader.f64()];
    const [attempts, atMs] = [reader.u32(), reader.f64()];
    const [code, reason] = [reader.latin1(), reader.utf8()];
    const envelope = Buffer.from(reader.block());
    this.state.deadLetters.add({ seq, envelope, logPosition, code, reason, attempts, atMs });
  }
}

/**
 * Copies key-value state out of the checkpoint's buffer. Otherwise, a small value would keep the whole checkpoint in
 * memory.
 */
function copied(state: ReadonlyMap<string, Buffer>): Map<string, Buffer> {
  return new Map([...state].map(([key, value]) => [key, Buffer.from(value)]));
}

/** Restores a checkpoint into an empty state. Returns the end of the log at the time of the checkpoint. */
export function readCheckpoint(
  state: PartitionState,
  content: Buffer,
  revision: (id: number) => AgentRevision,
): PartitionLogEnd {
  return new CheckpointReader(state, content, revision).read();
}
