/** The host calls of module `caxton` (see docs/reference/agent-abi.md). HostCalls has those for events, timers, failures, config, flags, `self` and `destroy`. */
import {
  EFFECT_DESTROY,
  EFFECT_DESTROY_BYTES,
  EFFECT_EMIT,
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_AT_EVERY,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_HEADER_BYTES,
  EFFECT_TIMER_SET,
} from "../../message/effects.ts";
import { HostMessages } from "./host-messages.ts";
import { HostState } from "./host-state.ts";
import { nearestImport } from "./host-vectors.ts";
import { HOST_FUEL, exceed, trap } from "./turn-context.ts";
import type { TurnContext } from "./turn-context.ts";
import { VARIANT_PREFIX } from "../../agent/flags.ts";
import { requestReceiverOf } from "../../agent/request-receiver.ts";
import { FLAG_TIMER, WANTED_TIMERS_CONFIG } from "../../message/envelope-codes.ts";
import { BODY_BYTES_CONFIG } from "../../message/http-parts.ts";
import { REQUESTS_TO_CONFIG } from "../../message/large-bodies.ts";
import { cancelsAll, isTick } from "../../partition/turns/open-handlers.ts";
import { variantNow, variantReplayed } from "../../partition/state/flags/actor-flags.ts";

const ASK_TIMEOUT_DEFAULT_MS = 30_000;
const FAIL_TEXT_BYTES_MAX = 8192;

/** An importing runtime reads the state in parts of this size, because the whole state and the objects built from it may not both fit in its memory. */
const CARRIED_PART_BYTES = 65_536;
/** Python gets each part by calling `config_get` with this name. With a new host call, nodes of earlier releases could not link the interpreter. */
const CARRIED_NAME = "\0carried";
/** Python calls `destroy` in the same way. An earlier node has no such value, so the runtime notices that nothing has happened. */
const DESTROY_NAME = "\0destroy";

export class HostCalls {
  private readonly turn: TurnContext;

  constructor(turn: TurnContext) {
    this.turn = turn;
  }

  emit(topic: number, topicLen: number, ptr: number, len: number): void {
    const { turn } = this;
    turn.requireMessage("emit");
    const name = turn.key(topic, topicLen, "emit");
    const start = turn.range(ptr, len, "emit");
    const length = len >>> 0;
    const bytes = EFFECT_KEYED_HEADER_BYTES + name.length + length;
    const at = turn.reserve(EFFECT_EMIT, name.length, length, bytes);
    turn.ring.bytes.write(name, at + EFFECT_KEYED_HEADER_BYTES, "latin1");
    const body = at + EFFECT_KEYED_HEADER_BYTES + name.length;
    turn.memory.bytes.copy(turn.ring.bytes, body, start, start + length);
  }

  /**
   * Sets a timer. `everyMs` is 0 for a timer that fires once. If `isOfActor` is true, the timer outlives the handler
   * that set it.
   */
  timerSet(
    id: bigint,
    delayMs: number,
    ptr: number,
    len: number,
    everyMs = 0,
    isOfActor = false,
  ): void {
    const { turn } = this;
    turn.requireMessage("timer_set");
    const start = turn.range(ptr, len, "timer_set");
    const length = len >>> 0;
    const { limits } = turn.revision.manifest;
    if (length > limits.messageBytesMax) {
      exceed(
        "messageBytesMax",
        "MESSAGE_TOO_LARGE",
        `a timer's ${String(length)} bytes pass the limit`,
      );
    }
    this.countTimer(id, true);
    const bytes = EFFECT_TIMER_HEADER_BYTES + length;
    const at = turn.reserve(EFFECT_TIMER_SET, isOfActor ? 1 : 0, length, bytes);
    turn.ring.view.setBigUint64(at + EFFECT_TIMER_AT_ID, BigInt.asUintN(64, id), true);
    turn.ring.view.setFloat64(at + EFFECT_TIMER_AT_DELAY, Math.max(0, delayMs), true);
    turn.ring.view.setFloat64(at + EFFECT_TIMER_AT_EVERY, everyMs, true);
    turn.memory.bytes.copy(turn.ring.bytes, at + EFFECT_TIMER_HEADER_BYTES, start, start + length);
  }

  timerCancel(id: bigint): void {
    const { turn } = this;
    turn.requireMessage("timer_cancel");
    this.countTimer(id, false);
    const at = turn.reserve(EFFECT_TIMER_CANCEL, 0, 0, EFFECT_TIMER_AT_ID + 8);
    turn.ring.view.setBigUint64(at + EFFECT_TIMER_AT_ID, BigInt.asUintN(64, id), true);
  }

  /** Counts a timer that is set or cancelled. Traps if the actor's timers would grow above their limit. */
  private countTimer(signedId: bigint, isSet: boolean): void {
    const { actor, message, replayState, revision } = this.turn;
    const id = BigInt.asUintN(64, signedId);
    if (replayState !== undefined) return;
    if (isSet === (actor.timerChanges?.get(id) ?? actor.timers.has(id))) return;
    (actor.timerChanges ??= new Map()).set(id, isSet);
    actor.timersDraft += isSet ? 1 : -1;
    const { timersMax } = revision.manifest.limits;
    if (!isSet || actor.timers.size + actor.timersFired + actor.timersDraft <= timersMax) return;
    // If this turn handles a one-shot timer, that timer ends now, so the turn may set one new timer even at the limit.
    const ended = (message.flags & FLAG_TIMER) !== 0 && !isTick(actor, message) ? 1 : 0;
    // The second condition matches the turn after an upgrade. That turn may set all imported timers again, even if the new version has a lower limit.
    if (actor.timersDraft <= ended || (actor.timers.size === 0 && cancelsAll(message))) return;
    const text = `the actor has ${String(timersMax)} timers already`;
    exceed("timersMax", "OVERLOADED", `${text}: clear those that it no longer needs`);
  }

  destroy(): void {
    const { turn } = this;
    turn.requireMessage("destroy");
    turn.reserve(EFFECT_DESTROY, 0, 0, EFFECT_DESTROY_BYTES);
    turn.isDestroying = true;
  }

  /** Fails the turn. The message is retried after `AGENT_FAILED`, but not after `AGENT_REFUSED`. */
  fail(code: "AGENT_FAILED" | "AGENT_REFUSED", ptr: number, len: number): never {
    const { turn } = this;
    const start = turn.range(ptr, len, "fail");
    const end = start + Math.min(len >>> 0, FAIL_TEXT_BYTES_MAX);
    trap(code, turn.memory.bytes.toString("utf8", start, end));
  }

  config(key: number, keyLen: number, bufferLen = 0): Buffer | undefined {
    const { turn } = this;
    turn.requireMessage("config_get");
    const start = turn.range(key, keyLen, "config_get");
    const name = turn.memory.bytes.toString("utf8", start, start + (keyLen >>> 0));
    if (turn.carried !== undefined && name === CARRIED_NAME) return this.carried(bufferLen);
    if (name === DESTROY_NAME && turn.revision.guestKind === "python") {
      this.destroy();
      return Buffer.alloc(0);
    }
    if (turn.wantedTimers !== undefined && name === WANTED_TIMERS_CONFIG)
      return Buffer.from(`[${turn.wantedTimers.join()}]`);
    const { config } = turn.revision.manifest;
    const { messageBytesMax, sentBytesMax } = turn.revision.manifest.limits;
    if (name === BODY_BYTES_CONFIG && sentBytesMax !== undefined)
      return Buffer.from(String(messageBytesMax));
    if (Object.hasOwn(config, name)) return Buffer.from(config[name]!);
    if (name === REQUESTS_TO_CONFIG) return Buffer.from(requestReceiverOf(turn.revision));
    if (!name.startsWith(VARIANT_PREFIX)) return undefined;
    const variant = this.variant(name.slice(VARIANT_PREFIX.length));
    return variant === undefined ? undefined : Buffer.from(variant);
  }

  private variant(flag: string): string | undefined {
    const { actor, replayState } = this.turn;
    return replayState === undefined ? variantNow(actor, flag) : variantReplayed(actor, flag);
  }

  /** Returns the next part of the state being imported, or an empty buffer at the end. Advances past the part only if it has at most `fits` bytes. */
  carried(fits = Infinity): Buffer {
    const { turn } = this;
    if (turn.carried === undefined) trap("HOST_CALL_INVALID", "no state is being imported");
    const part = turn.carried.subarray(0, CARRIED_PART_BYTES);
    if (part.length <= fits) turn.carried = turn.carried.subarray(part.length);
    return part;
  }

  flag(key: number, keyLen: number): number {
    const { turn } = this;
    turn.requireMessage("flag_get");
    const start = turn.range(key, keyLen, "flag_get");
    const name = turn.memory.bytes.toString("utf8", start, start + (keyLen >>> 0));
    const variant = this.variant(name);
    if (variant === "true" || variant === "false") return Number(variant === "true");
    const { flags } = turn.revision.manifest;
    if (!Object.hasOwn(flags, name)) return -1;
    return flags[name] === true ? 1 : 0;
  }

  self(): Buffer {
    this.turn.requireMessage("self");
    return this.turn.actor.addressBytes;
  }
}

/** Converts the timeout that a guest passed as u32 or i64 to a number. 0 stands for the default timeout. */
export function askTimeoutMs(given: number | bigint): number {
  return (typeof given === "bigint" ? Number(given) : given >>> 0) || ASK_TIMEOUT_DEFAULT_MS;
}

/**
 * Returns the functions that guests import from the module `caxton`. All instances of a worker share these functions.
 */
export function caxtonImports(turn: TurnContext) {
  const messages = new HostMessages(turn);
  const state = new HostState(turn);
  const calls = new HostCalls(turn);
  return {
    send: (ptr: number, len: number) => {
      const start = turn.range(ptr, len, "send");
      messages.send(turn.memory.bytes, start, len >>> 0);
    },
    ask: (ptr: number, len: number, timeoutMs: number) => {
      const start = turn.range(ptr, len, "ask");
      return messages.ask(turn.memory.bytes, start, len >>> 0, askTimeoutMs(timeoutMs));
    },
    reply: (ptr: number, len: number) => {
      const start = turn.range(ptr, len, "reply");
      messages.reply(turn.memory.bytes, start, len >>> 0);
    },
    fail: (ptr: number, len: number) => calls.fail("AGENT_FAILED", ptr, len),
    state_get: (k: number, kl: number, b: number, bl: number) => state.stateGet(k, kl, b, bl),
    state_put: (k: number, kl: number, v: number, vl: number) => state.statePut(k, kl, v, vl),
    state_delete: (k: number, kl: number) => state.stateDelete(k, kl),
    state_list: (p: number, pl: number, b: number, bl: number) => state.stateList(p, pl, b, bl),
    emit: (t: number, tl: number, p: number, l: number) => calls.emit(t, tl, p, l),
    timer_set: (id: bigint, delayMs: number, p: number, l: number) =>
      calls.timerSet(id, delayMs >>> 0, p, l),
    timer_cancel: (id: bigint) => calls.timerCancel(id),
    log: (level: number, p: number, l: number) => turn.log(level, p, l),
    now: () => {
      turn.charge(HOST_FUEL.call);
      turn.usedRandomness = true;
      return turn.nowMs;
    },
    random: () => {
      turn.charge(HOST_FUEL.call);
      turn.drawsRandom();
      return turn.random.nextFloat();
    },
    config_get: (k: number, kl: number, b: number, bl: number) =>
      turn.give(calls.config(k, kl, bl >>> 0), b, bl, "config_get"),
    flag_get: (k: number, kl: number) => calls.flag(k, kl),
    self: (b: number, bl: number) => turn.give(calls.self(), b, bl, "self"),
    refuse: (ptr: number, len: number) => calls.fail("AGENT_REFUSED", ptr, len),
    ask64: (ptr: number, len: number, timeoutMs: bigint) => {
      const start = turn.range(ptr, len, "ask64");
      return messages.ask(turn.memory.bytes, start, len >>> 0, askTimeoutMs(timeoutMs));
    },
    timer_set64: (id: bigint, delayMs: bigint, p: number, l: number) =>
      calls.timerSet(id, Number(delayMs), p, l),
    nearest: nearestImport(turn),
    destroy: () => calls.destroy(),
  };
}

export type CaxtonImports = ReturnType<typeof caxtonImports>;

/**
 * Returns the function `env.abort`, which AssemblyScript calls when an assertion fails. `message` is the address of
 * UTF-16 text. The 4 bytes before the text contain its length in bytes.
 */
export function abortImport(turn: TurnContext) {
  return (message: number, _file: number, line: number, column: number): never => {
    let text = "abort";
    if (message !== 0) {
      const lengthAt = turn.range(message - 4, 4, "abort");
      const length = turn.memory.bytes.readUInt32LE(lengthAt);
      const start = turn.range(message, length, "abort");
      const end = start + Math.min(length, FAIL_TEXT_BYTES_MAX);
      text = turn.memory.bytes.toString("utf16le", start, end);
    }
    trap("AGENT_FAILED", `${text} at ${String(line)}:${String(column)}`);
  };
}
