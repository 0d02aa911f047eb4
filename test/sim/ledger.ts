/**
 * Reads every durable frame and records which messages were sent, accepted and handled. The ledger shares only the
 * codecs with the kernel.
 *
 * 1. The destination accepts each send exactly once, in order, and only after the send is durable.
 * 2. A message is handled at most once. Messages from one sender to one receiver are handled in the order sent.
 * 3. Each turn continues with the memory and the state that the actor's last committed turn left.
 * 4. Each turn entry has the position of its message in the log.
 */
import { CaxtonError } from "../../src/base/errors.ts";
import { decodeControl } from "../../src/actors/partition/control.ts";
import {
  ACCEPTED_DISCARDED,
  ACCEPTED_REMEMBERED,
  FRAME_FLAG_EPOCH,
  SOURCE_EPHEMERAL,
  SOURCE_MASK,
  SOURCE_PARTITION,
  SOURCE_STREAM,
  SOURCE_SYSTEM,
  SOURCE_TIMER,
  readFrameHeader,
} from "../../src/storage/frame-codec.ts";
import { visitEntries } from "../../src/storage/frame-entries.ts";
import type { FrameHeader, TurnFields } from "../../src/storage/frame-codec.ts";
import type { EntryVisitor } from "../../src/storage/frame-entries.ts";
import { agentOf, hashAddress, partitionOf } from "../../src/actors/message/address.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import { offsetOf, sequenceOf } from "../../src/actors/partition/state/turn-index.ts";
import {
  EFFECT_AT_KIND,
  EFFECT_EMIT,
  EFFECT_SHORT_REQUEST,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_SET,
  EFFECT_AT_FLAGS,
  EFFECT_UNNUMBERED,
  sentMessageAt,
} from "../../src/actors/message/effects.ts";
import { CANCELLED, isCancellationRequest } from "../../src/actors/message/cancellation.ts";
import {
  Assembly,
  headOfPart,
  isAbort,
  isPart,
  isStub,
  partIdOf,
} from "../../src/actors/message/content-parts.ts";
import { FLAG_CLIENT, FLAG_FAILURE, FLAG_REPLY } from "../../src/actors/message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags, envelopeParts } from "../../src/actors/message/envelope.ts";
import { servedByNode } from "../../src/actors/message/served-by-node.ts";
import type { Coverage } from "./coverage.ts";
import { Doors } from "./doors.ts";
import { promise } from "./failure.ts";
import { type Noted, noteIn } from "./notes.ts";
import { CANCEL, tokenOf } from "./plan.ts";
import { ReplacementBook } from "./replacement-book.ts";
import type { Note } from "./script.ts";
import { TimeBook } from "./time-book.ts";

type ScheduleRun = Extract<Control, { kind: "schedule-run" }>;

interface Book {
  frames: number;
  epoch: number;
  crc: number;
  /** Numbered sends by destination, and the number of accepted messages by source. */
  readonly sent: Map<number, Buffer[]>;
  readonly taken: Map<number, number>;
  readonly actors: Map<string, ActorBook>;
  readonly times: TimeBook;
  readonly doors: Doors;
  readonly replacements: ReplacementBook;
}

/** Numbers of turns, as the actor has counted them in its memory and in its key-value state. */
interface Counters {
  readonly turns: number;
  readonly count: number;
}

interface ActorBook {
  /** Counters that the actor may have. There are several between a restore and the next turn. */
  possible: readonly Counters[];
  readonly beforeUpgrades: Counters[];
  /** Whether its memory was reset since its last restore. */
  wasReset?: boolean;
  nowMs: number;
  readonly places: Map<string, number>;
}

export interface LedgerPorts {
  readonly partitions: number;
  readonly dedupWindowMs: number;
  readonly coverage: Coverage;
  revision(id: number): AgentRevision;
  firstSentMs(token: string): number;
  /** Returns the simulated real time, which does not jump with the wall clock. */
  nowMs(): number;
  isEphemeral(address: string): boolean;
  /** Returns a frame of the log, even if the frame was trimmed. */
  frame(partition: number, sequence: number): Buffer;
  /** Returns true if the order of the message is not guaranteed, because the message was refused and sent again. */
  isOutOfOrder(token: string): boolean;
}

export class Ledger {
  private readonly ports: LedgerPorts;
  private readonly books: Book[];
  private readonly ids = new Set<string>();
  private readonly parts = new Map<string, Buffer[]>();
  /** Tokens of accepted client messages. */
  readonly accepted = new Set<string>();
  readonly handled = new Map<string, string>();
  /**
   * Messages that must be handled or become dead letters. Answers are not included, because their asker may have
   * stopped waiting.
   */
  readonly born = new Set<string>();
  /** Ids of durable replies to clients. */
  readonly replies = new Set<string>();
  /** Client messages that were accepted again because their ids had expired. */
  private readonly repeated = new Set<string>();
  /**
   * Messages whose handlers stayed open. If such a handler fails, its message becomes a dead letter and may be handled
   * again.
   */
  private readonly opened = new Set<string>();
  private retries = 0;
  /** Times since which the schedule had no run, for all runs that were requested. */
  private readonly runsSinceMs = new Set<number>();
  readonly drifted = new Set<string>();
  /** Agents that were removed, and actors that were deleted. Only an agent forgets the ids of its clients. */
  private readonly removed = new Set<string>();
  /** `removed` before a log lost its end. A receiver may keep the messages that followed a restore whose entry is lost. */
  private removedEarlier = new Set<string>();
  hash = 0;
  /**
   * True while the ledger is rebuilt after the log end was lost. During this time, an accepted message may be missing
   * in the log of its sender.
   */
  private mayBeTorn = false;
  isTorn = false;

  constructor(ports: LedgerPorts) {
    this.ports = ports;
    this.books = Array.from({ length: ports.partitions }, () => {
      const times = new TimeBook();
      return {
        frames: 0,
        epoch: 0,
        crc: 0,
        sent: new Map(),
        taken: new Map(),
        actors: new Map(),
        times,
        doors: new Doors((id) => ports.revision(id)),
        replacements: new ReplacementBook(times, ports.coverage),
      };
    });
  }

  /** Returns an empty ledger. The caller rebuilds it after the log end was lost. */
  anew(): Ledger {
    const ledger = new Ledger(this.ports);
    ledger.mayBeTorn = true;
    ledger.removedEarlier = this.removed.union(this.removedEarlier);
    return ledger;
  }

  /** Ends the rebuild. Copies the sent replies and the drifting actors from the old ledger. */
  inherit({ replies, drifted }: Ledger): void {
    this.mayBeTorn = false;
    for (const reply of replies) this.replies.add(reply);
    for (const actor of drifted) this.drifted.add(actor);
  }

  apply(partition: number, sequence: number, frame: Buffer): void {
    const book = this.books[partition]!;
    const header = readFrameHeader(frame);
    if (header.frameNo !== sequence) {
      this.misplaced(partition, sequence, book, header);
      return;
    }
    this.checkChain(partition, sequence, book, header);
    this.hash = (Math.imul(this.hash ^ header.payloadCrc, 0x01000193) + sequence) | 0;
    book.times.frame(header, this.ports.nowMs(), this.mayBeTorn);
    visitEntries(frame, header, this.visitor(partition, book));
  }

  private checkChain(p: number, sequence: number, book: Book, header: FrameHeader): void {
    const what = (): string =>
      `partition ${p} sequence ${sequence}: frame ${header.frameNo} epoch ${header.epoch} after frame ${book.frames} epoch ${book.epoch}`;
    promise(header.partition === p && header.frameNo === sequence, what);
    promise(header.frameNo === book.frames + 1 && header.previousCrc === book.crc, what);
    const isEpoch = (header.flags & FRAME_FLAG_EPOCH) !== 0;
    promise(isEpoch ? header.epoch > book.epoch : header.epoch === book.epoch, what);
    if (isEpoch) this.ports.coverage.hit("frame of an epoch");
    book.frames = header.frameNo;
    book.epoch = header.epoch;
    book.crc = header.payloadCrc;
  }

  /** Handles an epoch frame that came after a late frame of the old owner. This epoch frame only ends the old epoch. */
  private misplaced(p: number, sequence: number, book: Book, header: FrameHeader): void {
    const isEpoch = (header.flags & FRAME_FLAG_EPOCH) !== 0;
    const isHere = header.partition === p && sequence === book.frames + 1;
    promise(
      isEpoch && isHere && header.epoch > book.epoch && header.frameNo < sequence,
      () => `partition ${p} sequence ${sequence}: frame ${header.frameNo} is out of place`,
    );
    book.frames = sequence;
    book.epoch = header.epoch;
  }

  private visitor(partition: number, book: Book): EntryVisitor {
    const { coverage } = this.ports;
    return {
      wake: ({ isHeadOnly }) => coverage.hit(isHeadOnly ? "sleeper expired" : "wake entry"),
      accepted: (flags, source, _incarnation, n, frame, offset, length) => {
        const envelope = this.wholeOf(frame.subarray(offset, offset + length));
        this.take(partition, book, flags, source, n, envelope);
      },
      turn: (turn, frame, from, to) => {
        this.turn(partition, book, turn, frame, from, to);
      },
      turnFailed: () => undefined,
      deadLetter: ({ code }) => {
        coverage.hitNamed(`dead letter ${code}`);
      },
      crashMarker: () => {
        coverage.hit("intent written");
      },
      control: (json) => {
        const control = decodeControl(json);
        book.doors.control(control);
        this.control(book, control);
      },
      moved: (_seq, frame, offset) => {
        coverage.hit(isStub(frame, offset) ? "large message moved" : "message moved");
      },
      upgrade: (fields, address, frame, _entry, from, to) => {
        const { bytesLeft } = fields;
        if (fields.isReplacement === true) {
          const memory = book.replacements.add(fields, address, frame.subarray(from, to));
          if (memory === undefined) return;
          actorBook(book, address).possible = [memory];
          // The actor numbers its messages from an earlier number again, as after a removal.
          this.removed.add(agentOf(address));
          return;
        }
        coverage.hit(
          bytesLeft > 0 ? "exported state written in parts" : "actor went over to another version",
        );
        const actor = actorBook(book, address);
        if (bytesLeft === 0) actor.beforeUpgrades.push(...actor.possible);
      },
      checkpoint: () => {
        coverage.hit("checkpoint named");
      },
      systemSend: (_no, frame, offset, length) => {
        if (isPart(frame, offset)) {
          this.part(partition, book, frame.subarray(offset, offset + length));
          return;
        }
        const isPiped = (envelopeFlags(frame, offset) & FLAG_CLIENT) !== 0;
        coverage.hit(isPiped ? "HTTP response piped to a client" : "failure sent to an asker");
        this.send(partition, book, frame.subarray(offset, offset + length), false);
      },
    };
  }

  private part(partition: number, book: Book, part: Buffer): void {
    const { id, isRouted } = headOfPart(part, 0);
    this.ports.coverage.hit(isAbort(part, 0) ? "large content aborted" : "part written");
    this.parts.getOrInsert(id, []).push(part);
    if (isRouted) this.number(partition, book, part);
  }

  /** Returns the message of a stub, from the parts that its sender has logged. */
  private wholeOf(envelope: Buffer): Buffer {
    if (!isStub(envelope, 0)) return envelope;
    const parts = this.parts.get(partIdOf(envelope, 0));
    if (parts === undefined && this.mayBeTorn) return envelope;
    const assembly = Assembly.for(parts![0]!, 0);
    for (const part of parts!) assembly.add(part, 0);
    return assembly.finish(envelope, 0) ?? envelope;
  }

  private take(
    partition: number,
    book: Book,
    flags: number,
    source: number,
    n: number,
    envelope: Buffer,
  ): void {
    const { coverage } = this.ports;
    const kind = flags & SOURCE_MASK;
    const isReply = (envelopeFlags(envelope, 0) & FLAG_REPLY) !== 0;
    if ((flags & ACCEPTED_DISCARDED) !== 0) coverage.hit("late answer discarded");
    if (kind === SOURCE_PARTITION) {
      const taken = book.taken.get(source) ?? 0;
      promise(n === taken + 1, () => `${partition} took ${n} of ${source} after ${taken}`);
      const sent = this.books[source]!.sent.get(partition)?.[n - 1];
      const isTorn = sent === undefined && this.mayBeTorn;
      this.isTorn ||= isTorn;
      promise(
        isTorn || sent !== undefined,
        () => `${partition} took ${n} of ${source} before it was durable`,
      );
      promise(
        sent?.equals(envelope) !== false,
        () => `${partition} took another ${n} than ${source} sent`,
      );
      book.taken.set(source, n);
      if (!isPart(envelope, 0)) book.doors.arrived(envelope);
      coverage.hit("relay accepted");
      return;
    }
    if (kind === SOURCE_TIMER) {
      coverage.hit("timer fired");
      const { receiver, extensions } = envelopeParts(envelope, 0);
      const address = envelope.toString("latin1", receiver, extensions);
      book.times.timerFired(address, envelope.readBigUInt64LE(AT_CORRELATION));
    } else if (kind === SOURCE_SYSTEM) {
      coverage.hit(isReply ? "HTTP response accepted" : "ask timed out");
    } else if (kind === SOURCE_EPHEMERAL) {
      coverage.hit("message of an ephemeral actor accepted");
      book.doors.arrived(envelope);
      this.bear(envelope);
    } else {
      if (kind === SOURCE_STREAM) coverage.hit("streamed message accepted");
      this.takeFromClient(envelope, (flags & ACCEPTED_REMEMBERED) !== 0);
    }
  }

  private takeFromClient(envelope: Buffer, remembered: boolean): void {
    const { ports } = this;
    const token = tokenOf(envelope, 0);
    const nowMs = ports.nowMs();
    if (this.accepted.has(token)) {
      const afterMs = nowMs - ports.firstSentMs(token);
      const { receiver, extensions } = envelopeParts(envelope, 0);
      const agent = agentOf(envelope.toString("latin1", receiver, extensions));
      const isForgotten = afterMs >= ports.dedupWindowMs;
      promise(
        remembered && (isForgotten || this.removed.has(agent)),
        () => `${token} was accepted again after ${afterMs} ms`,
      );
      this.repeated.add(token);
    }
    this.accepted.add(token);
    this.bear(envelope);
  }

  private bear(envelope: Buffer): void {
    const flags = envelopeFlags(envelope, 0);
    if (isCancellationRequest(flags)) this.ports.coverage.hit("cancellation followed an ask");
    else if ((flags & (FLAG_REPLY | FLAG_FAILURE)) === 0) this.born.add(tokenOf(envelope, 0));
  }

  private turn(
    partition: number,
    book: Book,
    turn: TurnFields,
    frame: Buffer,
    from: number,
    to: number,
  ): void {
    const { coverage } = this.ports;
    coverage.hit("turn committed");
    if (turn.open) coverage.hit("turn left open");
    if (turn.rootSeq !== 0) coverage.hit("turn continued a handler");
    let note: Note | undefined;
    let address = "";
    for (let at = from; at < to; at += frame.readUInt32LE(at)) {
      const kind = frame[at + EFFECT_AT_KIND];
      const message = sentMessageAt(frame, at);
      if (kind === EFFECT_SHORT_REQUEST) coverage.hit("HTTP request shortened in the log");
      if (message !== undefined) {
        const envelope = this.wholeOf(
          frame.subarray(message, message + frame.readUInt32LE(message)),
        );
        this.send(partition, book, envelope, frame[at + EFFECT_AT_FLAGS] === EFFECT_UNNUMBERED);
      } else if (kind === EFFECT_EMIT) {
        const text = noteIn(frame, at);
        if (text !== undefined) ({ note, address } = JSON.parse(text) as Noted);
      } else if (kind === EFFECT_TIMER_SET) {
        const dueMs = turn.elapsedMs + frame.readDoubleLE(at + EFFECT_TIMER_AT_DELAY);
        book.times.timerSet(address, frame.readBigUInt64LE(at + EFFECT_TIMER_AT_ID), dueMs);
      }
    }
    promise(note !== undefined, () => `a turn of partition ${partition} says nothing of itself`);
    this.checkPlace(partition, turn.messagePosition, note.token);
    this.note(partition, actorBook(book, address), turn, note, address);
  }

  private checkPlace(partition: number, position: number, token: string): void {
    const frame = this.ports.frame(partition, sequenceOf(position));
    const at = offsetOf(position);
    const found = tokenOf(this.wholeOf(frame.subarray(at, at + frame.readUInt32LE(at))), 0);
    promise(found === token, () => `the turn of ${token} names the place of ${found}`);
  }

  private note(
    partition: number,
    actor: ActorBook,
    turn: TurnFields,
    note: Note,
    address: string,
  ): void {
    const where = `${address} turn ${note.turns}`;
    const token = note.token.startsWith("answer") ? `${partition} ${note.token}` : note.token;
    const before = this.handled.get(token);
    promise(
      before === undefined || this.mayRecur(token, note),
      () => `${token} was handled by ${before ?? ""} and again by ${where}`,
    );
    this.handled.set(token, where);
    if (note.token.includes("cancellation")) this.ports.coverage.hit("handler cancelled");
    if (turn.open) this.opened.add(token);
    promise(
      actor.possible.some(
        ({ turns, count }) => note.turns === turns + 1 && note.count === count + 1,
      ),
      () => `${where} has the count ${note.count}, but follows ${JSON.stringify(actor.possible)}`,
    );
    promise(
      note.nowMs >= actor.nowMs,
      () => `${where}: time went back by ${actor.nowMs - note.nowMs}`,
    );
    promise(note.nowMs === turn.nowMs, () => `${where}: the journal has another time`);
    actor.possible = [{ turns: note.turns, count: note.count }];
    actor.nowMs = note.nowMs;
    if (note.drifts) this.drifted.add(address);
    if (note.place === undefined || this.ports.isEphemeral(note.sender)) return;
    if (before !== undefined || this.ports.isOutOfOrder(token) || this.hasStartedOver(note.sender))
      return;
    if ([agentOf(note.sender), note.sender].some((name) => this.removedEarlier.has(name))) return;
    const place = actor.places.get(note.sender) ?? -1;
    promise(note.place > place, () => `${where}: ${token} of ${note.sender} came after ${place}`);
    actor.places.set(note.sender, note.place);
  }

  /**
   * Returns true if a message may be handled twice. This is allowed for a client message that was accepted twice, and
   * for the message of a retried dead letter. It is also allowed for a message that results from one of
   * these, if the agent of its sender was removed in between. The sender then numbers its messages from the start
   * again.
   */
  private mayRecur(token: string, note: Note): boolean {
    if (token.startsWith(CANCEL)) return true;
    if (this.retries > 0 && this.opened.has(token)) return true;
    if (this.repeated.has(token)) return true;
    if (this.books.some(({ replacements }) => replacements.mayRecur(note.token))) return true;
    return (
      (this.repeated.has(rootOf(token)) || this.retries > 0) && this.hasStartedOver(note.sender)
    );
  }

  /** Whether the token may belong to more than one message. */
  mayBeShared(token: string): boolean {
    const isReverted = this.books.some(({ replacements }) => replacements.mayRecur(token));
    return this.repeated.has(rootOf(token)) || isReverted;
  }

  private hasStartedOver(actor: string): boolean {
    return this.removed.has(agentOf(actor)) || this.removed.has(actor);
  }

  private send(partition: number, book: Book, envelope: Buffer, unnumbered: boolean): void {
    const parts = envelopeParts(envelope, 0);
    const id = envelope.toString("latin1", parts.id, parts.sender);
    promise(!this.ids.has(id), () => `two messages have the id ${id}`);
    this.ids.add(id);
    if ((envelopeFlags(envelope, 0) & FLAG_CLIENT) !== 0) {
      this.replies.add(id);
      return;
    }
    if (unnumbered || servedByNode(envelope, 0) !== undefined) return;
    this.bear(envelope);
    if (!this.number(partition, book, envelope)) book.doors.arrived(envelope);
  }

  /** Records a message to another partition. Returns false if it stays in this one. */
  private number(partition: number, book: Book, envelope: Buffer): boolean {
    const parts = envelopeParts(envelope, 0);
    const hash = hashAddress(envelope, parts.receiver, parts.extensions - parts.receiver);
    const destination = partitionOf(hash, this.ports.partitions);
    if (destination !== partition) book.sent.getOrInsert(destination, []).push(envelope);
    return destination !== partition;
  }

  private control({ actors }: Book, control: Control): void {
    const { coverage } = this.ports;
    switch (control.kind) {
      case "deploy":
        coverage.hit(control.canary === undefined ? "agent deployed anew" : "step of a rollout");
        if (control.resetMemory) forgetMemory(actors, (actor) => agentOf(actor) === control.agent);
        return;
      case "remove":
        coverage.hit("agent removed");
        this.removed.add(control.agent);
        for (const address of actors.keys()) {
          if (agentOf(address) === control.agent) actors.delete(address);
        }
        return;
      case "delete":
        if (actors.delete(control.actor)) coverage.hit("actor deleted");
        this.removed.add(control.actor);
        return;
      case "expire":
      case "destroy":
        coverage.hit(control.kind === "expire" ? "actor expired" : "actor destroyed");
        actors.delete(control.actor);
        this.removed.add(control.actor);
        return;
      case "reset":
        coverage.hit("actor reset");
        forgetMemory(actors, (actor) => actor === control.actor);
        return;
      case "suspend":
        coverage.hit("agent suspended");
        return;
      case "resume":
        coverage.hit("agent resumed");
        return;
      case "hold":
        // Expected only after the storage has lost acknowledged frames, which the caller knows.
        if (control.code === "SNAPSHOT_DAMAGED") {
          throw new CaxtonError("STORAGE_CORRUPT", `${control.actor}: its image has gone`);
        }
        coverage.hit("actor held");
        return;
      case "pin":
        coverage.hit("actor pinned");
        return;
      case "upgrade-failed":
        coverage.hit("actor kept its version after a failed upgrade");
        return;
      case "restore": {
        coverage.hit("actor restored to before its upgrade");
        const actor = actors.get(control.actor)!;
        // After a reset, only the key-value state is restored.
        const withoutMemory = actor.wasReset ? actor.beforeUpgrades : [];
        const all = [
          ...actor.beforeUpgrades,
          ...withoutMemory.map((one) => ({ ...one, turns: 0 })),
        ];
        // With repeats, each upgrade and restore would double the list.
        actor.possible = [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
        actor.wasReset = false;
        // The actor numbers its messages from an earlier number again, as after a removal.
        this.removed.add(agentOf(control.actor));
        return;
      }
      case "release":
        coverage.hit("actor released");
        return;
      case "end-handlers":
        if (control.code === CANCELLED.code) coverage.hit("cancelled handler ended by the node");
        else coverage.hit("handlers ended by their actor");
        return;
      case "task-release":
      case "task-progress":
        coverage.hit(control.kind === "task-release" ? "task released" : "progress logged");
        return;
      case "dead-letter-retry":
        this.retries++;
        coverage.hit("dead letter retried");
        return;
      case "dead-letter-drop":
        if (control.isEvicted !== true) coverage.hit("dead letter dropped");
        return;
      case "stream-wait":
        coverage.hit("streamed message waits");
        return;
      case "schedule-run":
        this.scheduleRun(control);
        return;
      default:
    }
  }

  /** A run that is requested again must not send a second message, which `takeFromClient` checks. */
  private scheduleRun({ name, sinceMs, atMs, isSkipped }: ScheduleRun): void {
    const { coverage } = this.ports;
    if (this.runsSinceMs.has(sinceMs)) {
      coverage.hit("schedule run requested again");
      return;
    }
    this.runsSinceMs.add(sinceMs);
    if (isSkipped) return;
    coverage.hit("schedule run");
    this.born.add(`${name}-${new Date(atMs).toISOString()}`);
  }

  doorsOf(partition: number): Doors {
    return this.books[partition]!.doors;
  }

  /** Describes the sends that their destination has not accepted. */
  untaken(): string[] {
    return this.books.flatMap((book, source) =>
      [...book.sent].flatMap(([destination, sent]) => {
        const taken = this.books[destination]!.taken.get(source) ?? 0;
        return taken === sent.length
          ? []
          : [`${destination} took ${taken} of ${sent.length} of ${source}`];
      }),
    );
  }
}

function actorBook({ actors }: Book, address: string): ActorBook {
  let actor = actors.get(address);
  if (actor === undefined) {
    actor = { possible: [{ turns: 0, count: 0 }], beforeUpgrades: [], nowMs: 0, places: new Map() };
    actors.set(address, actor);
  }
  return actor;
}

/** Makes the ledger expect new memory and the old key-value state for these actors. */
function forgetMemory(
  actors: ReadonlyMap<string, ActorBook>,
  isMeant: (address: string) => boolean,
): void {
  for (const [address, actor] of actors) {
    if (!isMeant(address)) continue;
    actor.possible = actor.possible.map(({ count }) => ({ turns: 0, count }));
    actor.wasReset = true;
  }
}

/** Returns the token of the client message that caused this message. */
function rootOf(token: string): string {
  return token.split("+", 1)[0]!;
}
