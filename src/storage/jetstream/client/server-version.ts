/** Checks the version of nats-servers. */

/** Oldest version that Caxton accepts. Earlier versions lack atomic batches and have known bugs that lose data. */
export const NATS_VERSION_MIN = "2.12";

const [MAJOR_MIN, MINOR_MIN] = NATS_VERSION_MIN.split(".").map(Number) as [number, number];

/**
 * Returns true if a server keeps denied messages from every subscription. 2.12.0 passes them to a subscription such as
 * `a.*.c` although `a.b.>` is denied. 2.15.1 is the oldest version that was seen to be right.
 */
export function appliesDenials(version: string): boolean {
  return version.localeCompare("2.15.1", "en", { numeric: true }) >= 0;
}

/** Accepts versions such as 2.12.3 or 2.13.0-RC.1. Returns false for text that is not a version. */
export function isNewEnough(version: string): boolean {
  const match = /^v?(\d{1,6})\.(\d{1,6})\b/.exec(version);
  if (match === null) return false;
  const [major, minor] = [Number(match[1]), Number(match[2])];
  return major > MAJOR_MIN || (major === MAJOR_MIN && minor >= MINOR_MIN);
}
