/**
 * The keys of a partition's index. A key is a latin1 string: the agent's number, a letter for the order, a time unless the order is by key,
 * and the actor's key. An agent's entries are thus adjacent, and a later agent with the same name has other keys.
 */

/** The orders in which the index lists an agent's sleepers. Only the entries `BY_KEY` have their records. */
export const BY_KEY = "a";
export const BY_DUE_TIME = "d";
export const BY_ACTIVITY = "t";
export type TimeOrder = typeof BY_DUE_TIME | typeof BY_ACTIVITY;

const NUMBER_LENGTH = 4;
const PREFIX_LENGTH = NUMBER_LENGTH + 1;
const TIME_LENGTH = 6;
const TIME_MS_MAX = 256 ** TIME_LENGTH - 1;
/** Sorts after all keys with the same start, because addresses are ASCII. */
export const AFTER_ALL = "\xff".repeat(TIME_LENGTH + 1);

export function prefixOf(agentNumber: number, order: typeof BY_KEY | TimeOrder): string {
  return bigEndian(agentNumber, NUMBER_LENGTH) + order;
}

/** Returns the start of the keys with this time, which is rounded down to a millisecond. */
export function timePrefixOf(agentNumber: number, order: TimeOrder, ms: number): string {
  const rounded = Math.min(Math.max(0, Math.floor(ms)), TIME_MS_MAX);
  return prefixOf(agentNumber, order) + bigEndian(rounded, TIME_LENGTH);
}

/** Returns the range of all keys of an agent. */
export function rangeOf(agentNumber: number): { readonly from: string; readonly to: string } {
  return {
    from: bigEndian(agentNumber, NUMBER_LENGTH),
    to: bigEndian(agentNumber + 1, NUMBER_LENGTH),
  };
}

export function agentNumberIn(key: string): number {
  return numberAt(key, 0, NUMBER_LENGTH);
}

export function isByKey(key: string): boolean {
  return key[NUMBER_LENGTH] === BY_KEY;
}

export function timeIn(key: string): number {
  return numberAt(key, PREFIX_LENGTH, TIME_LENGTH);
}

/** Returns the address of the key's actor. `agent` is the name of its agent. */
export function addressIn(key: string, agent: string): string {
  return `${agent}/${key.slice(PREFIX_LENGTH + (isByKey(key) ? 0 : TIME_LENGTH))}`;
}

function bigEndian(value: number, length: number): string {
  let text = "";
  for (let left = value; text.length < length; left = Math.floor(left / 256))
    text = String.fromCharCode(left % 256) + text;
  return text;
}

function numberAt(key: string, from: number, length: number): number {
  let value = 0;
  for (let at = from; at < from + length; at++) value = value * 256 + key.charCodeAt(at);
  return value;
}
