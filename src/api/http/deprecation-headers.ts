/** Tells the caller of a deprecated method, or of one with a deprecated value, what replaces it and when it may end. */
import { minOf } from "../../base/collections/long-lists.ts";
import { type Deprecation, deprecationText, warnOnce } from "../../base/deprecations.ts";
import type { Logger } from "../../base/log/log.ts";

/**
 * Logs the first use, and returns the headers `Deprecation` (RFC 9745), `Sunset` (RFC 8594) and `Caxton-Warning`. gRPC
 * sends them as metadata. Each date header has a single value, so the earliest date counts.
 */
export function announceDeprecations(
  used: readonly Deprecation[],
  log: Logger,
): Map<string, string> {
  if (used.length === 0) return new Map();
  for (const deprecation of used) warnOnce(deprecation, log);
  const sinceMs = minOf(used.map(({ since }) => Date.parse(since)));
  const untilMs = minOf(used.map(({ until }) => Date.parse(until)));
  return new Map([
    ["deprecation", `@${sinceMs / 1000}`],
    ["sunset", new Date(untilMs).toUTCString()],
    ["caxton-warning", used.map(deprecationText).join(" ")],
  ]);
}
