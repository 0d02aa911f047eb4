/**
 * The data of the running turn that host calls need. Each worker has one TurnContext, because it runs one turn at a
 * time.
 *
 * A turn can end at any instruction, and the guest can't prevent or notice this. So host calls only check their
 * arguments, write effects to the ring buffer, and advance `sendNo`. The effects are applied after the whole batch of
 * turns has run (see partition/turns/turns.ts).
 */
import { CaxtonError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { SeededRandom } from "../../../base/random.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { rootOf } from "../../partition/state/actor.ts";
import type { Actor, Handler, RootMessage } from "../../partition/state/actor.ts";
import type { PendingMessage } from "../../partition/state/pending-message.ts";
import type { TurnLimit, LogLine, TurnIncident } from "../../partition/turns/turn-batch.ts";
import {
  EFFECT_HANDLER,
  EFFECT_HANDLER_AT_NUMBER,
  EFFECT_HANDLER_END,
  EFFECT_HANDLER_HEADER_BYTES,
  HANDLER_DONE,
  HANDLER_FAILED,
  HANDLER_REFUSED,
} from "../../message/effects.ts";
import { FLAG_ASSEMBLED, sparedBytes } from "../../message/content-parts.ts";
import type { EffectRing } from "../../message/effects.ts";
import { withShortNames } from "../../contract/stack-frame.ts";
import { LOG_ERROR, LOG_WARN } from "../../contract/watch.ts";
import { UnreadableMemory } from "../heap/bounded-memory.ts";
import { recordStart } from "../heap/start-record.ts";
import type { GuestAdapter } from "./guest-adapter.ts";
import { traceExtension, traceOf, turnSpanId } from "../../partition/turns/message-trace.ts";

const KEY_BYTES_MAX = 1024;
const LOG_BYTES_MAX = 8192;
const REASON_BYTES_MAX = 2048;
const LOG_LINES_PER_TURN_MAX = 256;

/**
 * Fuel that host calls cost. It is similar to the fuel of guest code that runs for the same time. These costs may
 * change in a new version, because a replay does not charge fuel for host calls.
 */
export const HOST_FUEL = {
  call: 500,
  /** Fuel for each byte of a result. */
  byte: 1,
  /** Fuel for each byte of an effect. Effects are copied, checked, and written to the log. */
  effectByte: 5,
  /** Fuel for each byte of a log line. */
  logByte: 50,
  randomByte: 30,
  /** Fuel for each character or byte of input when the host parses a URL, computes a digest or compares texts. */
  standardByte: 10,
  /** Fuel for each key that `state_list` reads, and for each key that `state_list` returns. */
  keySeen: 200,
  keyListed: 5000,
  /** Fuel for each vector that `nearest` reads, and for each of its numbers. */
  vector: 500,
  vectorNumber: 12,
} as const;
/**
 * The fuel for host calls is added up, and taken from the guest only when the sum reaches this amount.
 * Taking fuel needs a call into the guest, which most host calls thus avoid.
 */
const DEBT_MAX = 10_000;

/**
 * The error that host calls throw to end the guest code. It has the same effect as a WebAssembly trap, but also gives a
 * reason.
 */
export class HostTrap extends CaxtonError {}

export function trap(code: ErrorCode, reason: string): never {
  throw new HostTrap(code, reason);
}

export class LimitTrap extends HostTrap {
  readonly limit: TurnLimit;

  constructor(limit: TurnLimit, code: ErrorCode, reason: string) {
    super(code, reason);
    this.limit = limit;
  }
}

/** Like `trap`, for a limit that can be raised. The executor adds that advice to `reason`, whose own text a program may read in a replay. */
export function exceed(limit: TurnLimit, code: ErrorCode, reason: string): never {
  throw new LimitTrap(limit, code, reason);
}

/**
 * Memory of the running instance. When the guest grows its memory, `bytes` becomes empty, and `refresh` must be called.
 */
export interface GuestMemory {
  bytes: Buffer;
  /** Takes fuel from the guest. Traps if no fuel is left. */
  readonly spend?: ((fuel: number) => void) | undefined;
  /** The ABI adapter of the instance. */
  readonly adapter?: GuestAdapter;
  /** The loaded code of the instance's revision. `library` has the files of a Python program, and only the Python adapter reads it. */
  readonly loaded?: { readonly library?: object | undefined };
  refresh(): void;
}

export class TurnContext {
  readonly ring: EffectRing;
  readonly random = new SeededRandom(0);
  readonly logs: LogLine[];
  readonly askChainMax: number;
  /** Secret key for the tokens of events. */
  eventKey = "";
  idPrefix!: Buffer;
  memory!: GuestMemory;
  actor!: Actor;
  revision!: AgentRevision;
  /** The message that the turn handles. */
  message!: PendingMessage;
  /** The open handler that the turn continues; undefined if the turn begins a new one. */
  handler: Handler | undefined;
  /** The actor's open handlers before the turn. */
  openHandlers!: ReadonlyMap<number, Handler>;
  /** The handler that `actFor` has selected, to which new effects belong. Undefined if they belong to the turn's own handler. */
  private acting: Handler | undefined;
  /** True if the current handler, which is `acting` or else the turn's own handler, has replied. */
  replied = false;
  /** True if the turn has read the clock or a random number. A retry of its message may then have another result. */
  usedRandomness = false;
  /** True if the turn has called `destroy`. The actor's next message must then not run in this memory. */
  isDestroying = false;
  /** Set if the memory could not grow during the turn, because of its limit. */
  refusedGrowth: TurnIncident | undefined;
  /** Numbers of the handlers that had replied when the turn switched to another handler with `actFor`. */
  private readonly repliers = new Set<number>();
  /** Numbers of the handlers that this turn has ended, and its own if that has failed. */
  private readonly ended = new Set<number>();
  nowMs = 0;
  sendNo = 0;
  ringStart = 0;
  /** Size of the contents that the turn has sent, and how much smaller its entry gets if they are logged in parts. */
  private sentBytes = 0;
  private sparedBytes = 0;
  turnIndex = 0;
  /**
   * The actor's key-value state in a replay; undefined if the turn is not replayed. A replay writes no log lines, and
   * skips limits that depend on data which is not replayed.
   */
  replayState: Map<string, Buffer> | undefined;
  /** True if replays run for time-travel debugging. Such replays keep their log lines, and count the fuel of host calls in `unchargedFuel`. */
  isInspecting = false;
  /** Fuel for host calls that a replay does not charge, although the original turn paid it. Only counted if `isInspecting` is true. */
  unchargedFuel = 0;
  /** The part of an exported state that the importing runtime has not read yet. Undefined outside of an import. */
  carried: Buffer | undefined;
  /** Ids of the actor's timers that may still run. A runtime that exports its state passes on only these timers. Undefined outside of an export. */
  wantedTimers: readonly bigint[] | undefined;
  /** False while a module is initialised. The module then belongs to no actor and can't use state or effects. */
  hasMessage = false;
  private logLinesLeft = LOG_LINES_PER_TURN_MAX;
  /** The log line that the program has printed without a line break. */
  private openLine: LogLine | undefined;
  /** Fuel for work of the host that is due but not yet taken from the guest. */
  private debt = 0;
  /** The value of `trace`: undefined until it is first needed, and null if the turn has no trace. */
  private traceHeader: Buffer | null | undefined;

  constructor(ring: EffectRing, logs: LogLine[], askChainMax: number) {
    this.askChainMax = askChainMax;
    this.ring = ring;
    this.logs = logs;
  }

  /**
   * Prepares the initialisation of an instance. Clock and random seed are 0, so that all instances of a module start
   * alike.
   */
  beginInitialisation(memory: GuestMemory): void {
    this.memory = memory;
    this.debt = 0;
    this.hasMessage = false;
    this.nowMs = 0;
    this.random.reseed(0);
  }

  /** Called before the guest gets random numbers. During the top level, stores seed and time in guest memory, so the host can run the top level again. */
  drawsRandom(): void {
    const { memory } = this;
    this.usedRandomness = true;
    if (memory.adapter?.isStarting !== true) return;
    if (memory.bytes.length === 0) memory.refresh();
    recordStart(memory.bytes, { seed: this.random.seed, nowMs: this.nowMs });
  }

  /**
   * Traps if no message has been delivered yet. Called by host calls that are allowed only while a message is handled.
   */
  requireMessage(call: string): void {
    if (!this.hasMessage) {
      trap("HOST_CALL_INVALID", `${call} was called before the first message`);
    }
  }

  begin(
    actor: Actor,
    message: PendingMessage,
    handler: Handler | undefined,
    revision: AgentRevision,
    handlers: ReadonlyMap<number, Handler> = actor.handlers,
  ): void {
    this.hasMessage = true;
    this.debt = this.unchargedFuel = 0;
    this.openHandlers = handlers;
    this.acting = undefined;
    if (this.repliers.size > 0) this.repliers.clear();
    if (this.ended.size > 0) this.ended.clear();
    this.actor = actor;
    this.message = message;
    this.handler = handler;
    this.replied = handler?.replied ?? false;
    this.usedRandomness = this.isDestroying = false;
    this.refusedGrowth = undefined;
    this.revision = revision;
    this.ringStart = this.ring.cursor;
    this.sentBytes = this.sparedBytes = 0;
    this.logLinesLeft = LOG_LINES_PER_TURN_MAX;
    this.openLine = undefined;
    this.traceHeader = undefined;
  }

  /**
   * The envelope extension with the turn's trace. It is added to the messages that the turn sends to agents. Created on demand,
   * because most turns have no trace.
   */
  get trace(): Buffer | null {
    if (this.traceHeader === undefined) {
      const trace = this.revision.carriesTrace ? traceOf(this.message, this.handler) : undefined;
      this.traceHeader =
        trace === undefined
          ? null
          : traceExtension(trace, turnSpanId(this.message, this.random.seed));
    }
    return this.traceHeader;
  }

  /**
   * The message that started the current handler, which is `acting` or else the turn's own handler.
   * Created on demand, because most turns neither ask nor reply.
   */
  get root(): RootMessage {
    return (this.acting ?? this.handler)?.root ?? rootOf(this.message);
  }

  /** Whether the turn has got or sent a large content, or has run or ended a handler that began with one. A replay gets the same answer. */
  get hasLargeContent(): boolean {
    let flags = this.message.flags | (this.handler?.flags ?? 0);
    if (this.ended.size > 0) {
      for (const number of this.ended) flags |= this.openHandlers.get(number)!.flags;
    }
    const { effectsBytesMax } = this.revision.manifest.limits;
    return (flags & FLAG_ASSEMBLED) !== 0 || this.ring.cursor - this.ringStart > effectsBytesMax;
  }

  /** Number of the handler that the turn belongs to. */
  get ownHandler(): number {
    return this.handler?.rootSeq ?? this.message.seq;
  }

  private isOpen(number: number): boolean {
    return this.openHandlers.has(number) && !this.ended.has(number);
  }

  /**
   * Assigns all following effects to the handler with this number. Returns false if this is neither the turn's own
   * handler nor an open handler.
   */
  actFor(number: number): boolean {
    const before = this.acting?.rootSeq ?? this.ownHandler;
    if (number === before) return true;
    const isOwn = number === this.ownHandler;
    if (!isOwn && !this.isOpen(number)) return false;
    if (this.replied) this.repliers.add(before);
    this.acting = isOwn ? undefined : this.openHandlers.get(number);
    this.replied = (this.acting ?? this.handler)?.replied === true || this.repliers.has(number);
    const at = this.reserve(EFFECT_HANDLER, 0, 0, EFFECT_HANDLER_HEADER_BYTES);
    this.ring.view.setFloat64(at + EFFECT_HANDLER_AT_NUMBER, number, true);
    return true;
  }

  /**
   * Runs a host call that replies. If the reply is refused and belongs to the turn's own handler, the turn fails. If
   * the reply belongs to another handler, returns the reason instead, because the failure of another handler must not
   * undo the turn.
   */
  refusalOf(reply: () => void): string | undefined {
    try {
      reply();
      return undefined;
    } catch (thrown) {
      if (this.acting === undefined || !(thrown instanceof HostTrap)) throw thrown;
      this.replied = false;
      return thrown.message;
    }
  }

  /**
   * Ends an open handler, which has succeeded if `failure` is undefined. The turn's own handler can only fail. A cancelled one does so,
   * because a failure of the turn would undo its compensation.
   */
  endHandler(number: number, failure?: { readonly code: string; readonly reason: string }): void {
    const isOwn = number === this.ownHandler;
    if (!this.isOpen(number) || (isOwn && failure === undefined)) {
      trap("HOST_CALL_INVALID", `handler ${String(number)} can't be ended`);
    }
    if (isOwn || this.acting?.rootSeq === number) this.actFor(this.ownHandler);
    // Its sender gets the failure.
    if (isOwn) this.replied = true;
    this.ended.add(number);
    const text = Buffer.from(failure?.reason ?? "").subarray(0, REASON_BYTES_MAX);
    const bytes = EFFECT_HANDLER_HEADER_BYTES + text.length;
    const failed = failure?.code === "AGENT_REFUSED" ? HANDLER_REFUSED : HANDLER_FAILED;
    const how = failure === undefined ? HANDLER_DONE : failed;
    const at = this.reserve(EFFECT_HANDLER_END, how, text.length, bytes);
    this.ring.view.setFloat64(at + EFFECT_HANDLER_AT_NUMBER, number, true);
    this.ring.bytes.set(text, at + EFFECT_HANDLER_HEADER_BYTES);
  }

  /** Called when the memory can't grow because of its limit. The guest goes on, and must notice nothing of this call. */
  noteRefusedGrowth(): void {
    if (this.hasMessage && this.replayState === undefined)
      this.refusedGrowth ??= this.incident("memoryPagesMax");
  }

  /** Called during a host call or after a trap, while the guest's memory still has its call stack. */
  incident(limit: TurnLimit | undefined): TurnIncident {
    try {
      return { limit, stack: this.memory.adapter?.stack?.().map(withShortNames) ?? [] };
    } catch (error) {
      // The fuel may end while the interpreter changes its stack, or the stack may be too costly to read.
      if (!(error instanceof UnreadableMemory)) throw error;
      return { limit, stack: [] };
    }
  }

  /** Charges the guest fuel for work of the host, so that a turn's fuel also limits the time of its host calls. */
  charge(fuel: number): void {
    if (this.isSilent) return;
    this.debt += fuel;
    if (this.debt < DEBT_MAX) return;
    const { debt } = this;
    this.debt = 0;
    if (this.replayState === undefined) this.memory.spend?.(debt);
    else this.unchargedFuel += debt;
  }

  /** True if the turn is replayed only to rebuild the actor's memory, and not for time-travel debugging. */
  private get isSilent(): boolean {
    return this.replayState !== undefined && !this.isInspecting;
  }

  /** Checks that the bytes [ptr, ptr+len) are inside guest memory, and returns `ptr` as an unsigned number. Traps otherwise. */
  range(ptr: number, len: number, what: string): number {
    this.charge(HOST_FUEL.call);
    const start = ptr >>> 0;
    const length = len >>> 0;
    if (this.memory.bytes.length === 0) this.memory.refresh();
    if (start + length > this.memory.bytes.length) {
      trap(
        "HOST_CALL_INVALID",
        `${what}: bytes ${String(start)} to ${String(start + length)} lie outside memory of ${String(this.memory.bytes.length)} bytes`,
      );
    }
    return start;
  }

  /** `contentBytes` is the part of `bytes` that is the content of a message. */
  reserve(kind: number, short: number, number: number, bytes: number, contentBytes = 0): number {
    const { ring } = this;
    const { effectsBytesMax: limit, sentBytesMax } = this.revision.manifest.limits;
    const sent = this.sentBytes + contentBytes;
    if (sentBytesMax !== undefined && sent > sentBytesMax) {
      const text = `the contents that this turn sends pass ${sentBytesMax} bytes`;
      exceed("sentBytesMax", "EFFECTS_TOO_LARGE", text);
    }
    // The effect with a stub may need more padding than that with the message.
    const spared =
      this.sparedBytes + (sentBytesMax === undefined ? 0 : sparedBytes(contentBytes) & ~3);
    if (ring.cursor - this.ringStart + bytes + 3 - spared > limit) {
      exceed(
        "effectsBytesMax",
        "EFFECTS_TOO_LARGE",
        `the effects of this turn pass ${String(limit)} bytes`,
      );
    }
    this.charge(bytes * HOST_FUEL.effectByte);
    this.sentBytes = sent;
    this.sparedBytes = spared;
    return ring.reserve(kind, short, number, bytes);
  }

  key(ptr: number, len: number, what: string): string {
    const start = this.range(ptr, len, what);
    const length = len >>> 0;
    if (length === 0 || length > KEY_BYTES_MAX) {
      trap("HOST_CALL_INVALID", `${what}: a key has 1 to ${String(KEY_BYTES_MAX)} bytes`);
    }
    return this.memory.bytes.toString("latin1", start, start + length);
  }

  /**
   * Copies a value to the guest's buffer if the buffer is large enough. Returns the length of the value, or -1 if there
   * is no value.
   */
  give(value: Uint8Array | undefined, buf: number, bufLen: number, what: string): number {
    const start = this.range(buf, bufLen, what);
    if (value === undefined) return -1;
    if (value.length <= bufLen >>> 0) {
      this.charge(value.length * HOST_FUEL.byte);
      this.memory.bytes.set(value, start);
    }
    return value.length;
  }

  log(level: number, ptr: number, len: number): void {
    const text = this.logText(ptr, len, "log");
    if (text !== undefined) this.addLine(level & 3, text);
  }

  /** Logs what the program prints. A program may print a line in several parts. */
  print(level: number, ptr: number, len: number): void {
    const text = this.logText(ptr, len, "fd_write");
    if (text === undefined) return;
    const lines = text.split("\n");
    const part = lines.pop()!;
    for (const line of lines) {
      this.printPart(level, line);
      this.openLine = undefined;
    }
    if (part === "") return;
    this.printPart(level, part);
    this.openLine = this.logs.at(-1);
  }

  /** The lines that the turn has logged at error level. A program that exits, such as after a panic in Go, prints the reason there. */
  get lastWords(): string {
    return this.logs
      .filter(({ level, turn }) => level === LOG_ERROR && turn === this.turnIndex)
      .map(({ text }) => `\n${text}`)
      .join("");
  }

  private printPart(level: number, text: string): void {
    const open = this.openLine;
    if (open?.level !== level || open !== this.logs.at(-1)) {
      this.addLine(level, text);
      return;
    }
    this.logs[this.logs.length - 1] = { ...open, text: (open.text + text).slice(0, LOG_BYTES_MAX) };
  }

  /** Returns undefined if the turn's log lines are not kept. */
  private logText(ptr: number, len: number, what: string): string | undefined {
    const start = this.range(ptr, len, what);
    if (!this.hasMessage || this.isSilent || this.logLinesLeft < 0) return;
    const end = start + Math.min(len >>> 0, LOG_BYTES_MAX);
    this.charge((end - start) * HOST_FUEL.logByte);
    return this.memory.bytes.toString("utf8", start, end);
  }

  private addLine(level: number, text: string): void {
    const { actor, turnIndex: turn } = this;
    if (this.logLinesLeft-- > 0) {
      this.logs.push({ actor, level, text, turn });
    } else if (this.logLinesLeft === -1) {
      const reason = `the turn has more than ${String(LOG_LINES_PER_TURN_MAX)} log lines: the others are left out`;
      this.logs.push({ actor, level: LOG_WARN, text: reason, turn });
    }
  }
}
