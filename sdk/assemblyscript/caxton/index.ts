import { Block } from "./block";
import { Draft } from "./draft";
import * as host from "./host";
import { Request, Response } from "./http";
import { Message } from "./message";

export { Draft, Message, Request, Response };

/** Memory for keys, values and texts that are passed to the host. The host reads them during the call. */
const out = new Block();
/** Memory to which the host writes its answers. */
const answer = new Block();
const draft = new Draft();

/** Sends text. To send other content or more fields, use a Draft. */
export function send(receiver: string, text: string, performative: string = "inform"): void {
  draft.to(receiver).text(text).performative(performative).send();
}

/**
 * Sends text and returns the number of the ask. The reply arrives later as a message with this number as its
 * `correlation`. To make other messages wait until then, call keepOpen(). A timeout of 0 means 30 s.
 */
export function ask(receiver: string, text: string, timeoutMs: i64 = 0): u64 {
  return draft.to(receiver).text(text).performative("request").ask(timeoutMs);
}

/** Replies to the message that is being handled, at most once. */
export function reply(text: string): void {
  draft.to("").text(text).reply();
}

let open = false;

/** Keeps the handler open after it returns, to wait for a reply or a timer. Other messages wait in order. */
export function keepOpen(): void {
  open = true;
}

/** Only for this kit. Returns whether the handler that has just run stays open. */
export function takeOpen(): bool {
  const wasOpen = open;
  open = false;
  return wasOpen;
}

/** Fails the turn. Its effects are undone, and the message is retried later. */
export function fail(reason: string): void {
  const bytes = out.writeText(0, reason);
  host.fail(out.at, bytes);
}

/**
 * Rejects the message for good. The effects of the turn are undone, and the message is not retried. A sender that waits
 * for a reply gets AGENT_REFUSED with this reason.
 */
export function refuse(reason: string): void {
  const bytes = out.writeText(0, reason);
  host.refuse(out.at, bytes);
}

/** Key-value state of the actor. Clients can read it, and a new version of the code keeps it. */
export namespace state {
  export function get(key: string): string | null {
    const bytes = read(key);
    return bytes < 0 ? null : String.UTF8.decodeUnsafe(answer.at, bytes);
  }
  export function getBytes(key: string): Uint8Array | null {
    const bytes = read(key);
    return bytes < 0 ? null : copyOf(answer.at, bytes);
  }
  export function put(key: string, value: string): void {
    const keyBytes = out.writeText(0, key);
    const valueBytes = out.writeText(keyBytes, value);
    host.statePut(out.at, keyBytes, out.at + keyBytes, valueBytes);
  }
  export function putBytes(key: string, value: Uint8Array): void {
    const keyBytes = out.writeText(0, key);
    host.statePut(out.at, keyBytes, value.dataStart, value.length);
  }
  export function remove(key: string): void {
    const keyBytes = out.writeText(0, key);
    host.stateDelete(out.at, keyBytes);
  }
  /** Returns the keys that begin with the prefix, in byte order. */
  export function keys(prefix: string = ""): Array<string> {
    const prefixBytes = out.writeText(0, prefix);
    answer.reserve(1024);
    let bytes = host.stateList(out.at, prefixBytes, answer.at, 1024);
    if (bytes > 1024) {
      answer.reserve(bytes);
      bytes = host.stateList(out.at, prefixBytes, answer.at, bytes);
    }
    const found: Array<string> = [];
    for (let at = answer.at; at < answer.at + bytes; at += 2 + load<u16>(at)) {
      found.push(String.UTF8.decodeUnsafe(at + 2, load<u16>(at)));
    }
    return found;
  }

  function read(key: string): i32 {
    const keyBytes = out.writeText(0, key);
    answer.reserve(1024);
    const bytes = host.stateGet(out.at, keyBytes, answer.at, 1024);
    if (bytes <= 1024) return bytes;
    answer.reserve(bytes);
    return host.stateGet(out.at, keyBytes, answer.at, bytes);
  }
}

export namespace timers {
  /** Sends the text to this actor as a timer message after the delay. Replaces a timer with the same id. */
  export function set(id: u64, delayMs: i64, text: string = ""): void {
    const bytes = out.writeText(0, text);
    host.timerSet(id, delayMs, out.at, bytes);
  }
  export function cancel(id: u64): void {
    host.timerCancel(id);
  }
}

/** Publishes an event under a topic. It is delivered at least once. */
export function emit(topic: string, content: string): void {
  const topicBytes = out.writeText(0, topic);
  const bytes = out.writeText(topicBytes, content);
  host.emit(out.at, topicBytes, out.at + topicBytes, bytes);
}

const DEBUG = 0;
const INFO = 1;
const WARN = 2;
const ERROR = 3;

function writeLog(level: i32, text: string): void {
  const bytes = out.writeText(0, text);
  host.log(level, out.at, bytes);
}

/** Writes to the agent's log, like console.log() and similar functions. */
export namespace log {
  export function debug(text: string): void {
    writeLog(DEBUG, text);
  }
  export function info(text: string): void {
    writeLog(INFO, text);
  }
  export function warn(text: string): void {
    writeLog(WARN, text);
  }
  export function error(text: string): void {
    writeLog(ERROR, text);
  }
}

/** Returns the time in milliseconds since 1970, like Date.now(). It does not change within a turn. */
export function now(): i64 {
  return i64(host.now());
}

/** Returns a random number, at least 0 and below 1, like Math.random(). */
export function random(): f64 {
  return host.random();
}

/** Returns a value from `config` in the manifest. Returns null if the name does not exist. */
export function config(key: string): string | null {
  const keyBytes = out.writeText(0, key);
  answer.reserve(1024);
  let bytes = host.configGet(out.at, keyBytes, answer.at, 1024);
  if (bytes < 0) return null;
  if (bytes > 1024) {
    answer.reserve(bytes);
    bytes = host.configGet(out.at, keyBytes, answer.at, bytes);
  }
  return String.UTF8.decodeUnsafe(answer.at, bytes);
}

/** Returns a flag from the manifest or from `caxton flag set`. Returns false if the flag does not exist. */
export function flag(key: string): bool {
  const keyBytes = out.writeText(0, key);
  return host.flagGet(out.at, keyBytes) == 1;
}

/** Returns this actor's variant of a flag. Returns null if the agent has no such flag with variants. */
export function variant(flag: string): string | null {
  return config("caxton.variant." + flag);
}

/** Reports an outcome, such as "ordered". `caxton flag report` counts it for each variant that this actor has. */
export function outcome(name: string): void {
  emit("caxton.outcome." + name, "");
}

/** Returns the address of this actor. */
export function self(): string {
  answer.reserve(1024);
  return String.UTF8.decodeUnsafe(answer.at, host.self(answer.at, 1024));
}

/** With `Euclidean` the score is a distance, so the lowest comes first. */
export enum Metric {
  Cosine,
  Dot,
  Euclidean,
}

export class Neighbour {
  index: i32 = 0;
  score: f64 = 0;
}

/**
 * Returns the k vectors that are most similar to the query, the best first. `matrix` has one vector after the other. Fails the
 * turn if the lengths don't fit, or a vector has a NaN or an infinity.
 */
export function nearest(
  query: Float32Array,
  matrix: Float32Array,
  k: i32,
  metric: Metric = Metric.Cosine,
): Neighbour[] {
  if (query.length == 0 || matrix.length % query.length != 0) {
    fail("nearest: the length of the matrix is not a multiple of the query's");
  }
  const count = matrix.length / query.length;
  const results = new Float64Array(2 * min(k, count));
  const to = results.dataStart;
  const found = host.nearest(query.dataStart, query.length, matrix.dataStart, count, metric, to, min(k, count));
  if (found < 0) fail("nearest: a vector has a NaN or an infinity");
  const neighbours = new Array<Neighbour>();
  for (let i = 0; i < found; i++) {
    neighbours.push({ index: i32(reinterpret<u64>(results[2 * i + 1])), score: results[2 * i] });
  }
  return neighbours;
}

let exported: Uint8Array | null = null;

/** Returns the result of `caxton_export_state`: the address and the length of the state in one number. */
export function exportState(copy: Uint8Array): i64 {
  exported = copy;
  return (i64(copy.dataStart) << 32) | i64(copy.length);
}

/** Returns a copy of the state that was passed to `caxton_import_state`. */
export function importedState(at: i32, bytes: i32): Uint8Array {
  return copyOf(at, bytes);
}

function copyOf(at: usize, bytes: i32): Uint8Array {
  const copy = new Uint8Array(bytes);
  memory.copy(copy.dataStart, at, bytes);
  return copy;
}

/** Replaces the global `console`. */
export namespace console {
  export function log(text: string): void {
    writeLog(INFO, text);
  }
  export function debug(text: string): void {
    writeLog(DEBUG, text);
  }
  export function info(text: string): void {
    writeLog(INFO, text);
  }
  export function warn(text: string): void {
    writeLog(WARN, text);
  }
  export function error(text: string): void {
    writeLog(ERROR, text);
  }
}

/** Removes this actor with its memory, state and timers, once its open handlers have ended. Later messages go to a new actor. */
export function destroy(): void {
  host.destroy();
}
