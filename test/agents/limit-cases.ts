/** The limits that the programs of exceeded-limits.test.ts exceed, in TypeScript and in Python. */
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";

export const LOW_LIMITS = {
  fuelPerMessage: 200_000_000,
  stateBytesMax: 1000,
  messageBytesMax: 4000,
  effectsBytesMax: 20_000,
  timersMax: 5,
  asksPendingMax: 5,
};

/** The message, the key to raise, and the comment on the line to blame if that is not the message. */
export const LIMIT_CASES: [string, string, string?][] = [
  ["fuel", "fuelPerMessage"],
  ["state", "stateBytesMax"],
  ["message", "messageBytesMax"],
  ["effects", "effectsBytesMax"],
  ["timers", "timersMax"],
  ["asks", "asksPendingMax"],
  ["memory", "memoryPagesMax", "hoard"],
  ["wrapped", "memoryPagesMax", "hoard"],
];

/** Returns the file and number of the line that ends with this comment. */
export function placeOf(file: string, source: string, mark: string): string {
  return `${file}:${source.split("\n").findIndex((line) => line.endsWith(` ${mark}`)) + 1}`;
}

export function deployScript(
  client: CaxtonClient,
  name: string,
  files: Record<string, string>,
  limits: object,
  more: object = {},
) {
  const spec = { attemptsMax: 1, limits, ...more };
  const metadata = { name };
  const manifest = JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata, spec });
  const value = { language: "agent.py" in files ? "python" : "typescript", files };
  return client.deploy({ manifest, source: { $case: "bundle", value } });
}
