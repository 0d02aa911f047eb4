/** Parsers for values on the command line. */
import { InvalidArgumentError } from "commander";
import { durationMs } from "../src/base/time-arguments.ts";

export { durationMs };

/** About 24.8 days. Timers of Node.js fire at once if their delay is longer. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Parses a duration for which a timer is set. Shortens it to the longest delay, because scripts write 365d for no limit. */
export function delayMs(text: string): number {
  return Math.min(durationMs(text), DELAY_MS_MAX);
}

export function positiveInteger(text: string): number {
  return integerFrom(1, text);
}

export function wholeNumber(text: string): number {
  return integerFrom(0, text);
}

function integerFrom(min: number, text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < min || !Number.isSafeInteger(value)) {
    throw new InvalidArgumentError(`It must be a whole number from ${min}.`);
  }
  return value;
}

/** Parses `name` or `namespace/name`. Without a namespace, the namespace is `default`. */
export function agentName(text: string): { namespace: string; name: string } {
  const slash = text.indexOf("/");
  return slash < 0
    ? { namespace: "default", name: text }
    : { namespace: text.slice(0, slash), name: text.slice(slash + 1) };
}

/** An empty text would stand for the default, which a script with an unset variable does not want. */
export function versionPrefix(text: string): string {
  if (/^[0-9a-f]{1,64}$/i.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError("Write the beginning of a version from 'caxton agent versions'.");
}

export function collectText(value: string, earlier: readonly string[]): string[] {
  return [...earlier, value];
}

export function collectPair(
  text: string,
  earlier: Readonly<Record<string, string>>,
): Record<string, string> {
  const equals = text.indexOf("=");
  if (equals < 1) throw new InvalidArgumentError("Write it as key=value.");
  return { ...earlier, [text.slice(0, equals)]: text.slice(equals + 1) };
}
