/**
 * The operations of the test of features together, and random sequences of them. Each operation is valid in any state, if only
 * by doing nothing, so that a sequence can be shrunk by leaving operations out. A new feature adds its operations here and in run.ts.
 */
import { SeededRandom } from "../../src/base/random.ts";
import { SLEEPY } from "../support/sleepy-servers.ts";
import { ROOM } from "./agent.ts";

const KEYS = ["a", "b", "c", ROOM];

/** Settings that limit a node. The first ones are the defaults. */
export const LIMITS = {
  usual: [],
  "few dead letters": ["limits.deadLettersMax=1"],
  small: ["limits.memoryBytesMax=1073741824", "limits.liveActorsMax=1"],
  "two workers": ["workers.count=2"],
  "many checkpoints": ["snapshots.intervalMs=100"],
  sleepy: SLEEPY,
} as const;
export type Limits = keyof typeof LIMITS;

/** Sends that overlap, so that the client library makes a batch of them. The actor `via` passes them on. */
export interface Batch {
  readonly keys: string[];
  readonly via?: string | undefined;
}

export type Operation =
  | { kind: "send" | "ask" | "stream"; key: string; isFlaky?: boolean }
  | { kind: "socket"; isFlaky: boolean }
  | ({ kind: "batch" } & Batch)
  /** Kills a node while a batch is in flight, and sends that again with the same ids. */
  | ({ kind: "kill"; node: number; limits: Limits } & Batch)
  /** `index` counts the dead letters from the oldest. */
  | { kind: "retry"; index: number }
  /** `back` counts the operations that gave the actor messages, from the newest. */
  | { kind: "revert" | "fork"; key: string; back: number }
  /** As a prefix, the key also matches the actor's forks. */
  | { kind: "delete"; key: string; isPrefix?: boolean }
  | { kind: "destroy"; key: string }
  /** Cancels a running message, which adds its item as compensation. While the agent is suspended, cancels the oldest waiting one. */
  | { kind: "cancel"; key: string }
  /** Adds an item as the result of a task. The operation `during` comes while the task waits for a program. */
  | { kind: "task"; key: string; during?: Operation | undefined }
  | { kind: "rollback"; restores: boolean }
  | { kind: "quota"; isSet: boolean }
  /** While set, new messages and their replies are logged in parts. */
  | { kind: "large"; isSet: boolean }
  | { kind: "deploy" | "rollout" | "promote" | "abort" | "suspend" | "resume" }
  | { kind: "backup" | "restore" | "expire" | "split" };

/** Makes the next operations of one feature. */
type Feature = () => Operation[];

export function operationsOf(seed: number, length: number): Operation[] {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const toss = (): boolean => random.chance(0.5);
  const keys = KEYS.slice(random.below(KEYS.length));
  const key = (): string => pick(keys);
  const batch = (): Batch => {
    const via = toss() ? key() : undefined;
    return {
      keys: Array.from({ length: random.below(12) }, key).filter((each) => each !== via),
      via,
    };
  };
  const limits = (): Limits => pick(Object.keys(LIMITS) as Limits[]);
  const deploy: Operation = { kind: "deploy" };
  const rollback = (): Operation => ({ kind: "rollback", restores: toss() });
  const task = (actor: string): Operation => {
    const during = pick<Operation | undefined>([
      undefined,
      { kind: "kill", keys: [], node: random.below(3), limits: limits() },
      { kind: "delete", key: actor },
      { kind: pick(["split", "restore"] as const) },
    ]);
    return { kind: "task", key: actor, during };
  };
  const messages: Feature = () => [
    { kind: pick(["ask", "send"] as const), key: key(), isFlaky: toss() },
  ];
  const features: Feature[] = [
    () => [{ kind: "batch", ...batch() }],
    () => [{ kind: "stream", key: key() }],
    () => [{ kind: "socket", isFlaky: toss() }],
    () => [{ kind: "retry", index: random.below(2) }],
    () => [{ kind: "kill", ...batch(), node: random.below(3), limits: limits() }],
    () => [{ kind: pick(["revert", "fork"] as const), key: key(), back: random.below(4) }],
    () => [{ kind: "delete", key: key(), isPrefix: toss() }],
    () => [random.chance(0.8) ? { kind: "destroy", key: key() } : { kind: "expire" }],
    () => [{ kind: "split" }],
    () => [{ kind: "cancel", key: key() }],
    () => [task(key())],
    () => (toss() ? [pick([deploy, rollback()])] : [deploy, ...some(random.below(3)), rollback()]),
    () => [
      { kind: "rollout" },
      ...some(2),
      pick([{ kind: "promote" }, { kind: "abort" }, rollback()]),
    ],
    () => [{ kind: "quota", isSet: toss() }],
    () => [{ kind: "large", isSet: true }, ...some(3), { kind: "large", isSet: false }],
    () => [{ kind: pick(["backup", "restore"] as const) }],
    () => [{ kind: "suspend" }, ...some(3), { kind: "resume" }],
  ];
  // A bug needs a certain order of a few features. So most seeds have few, which then meet often.
  const share = pick([0.25, 0.25, 0.5, 1]);
  const chosen = [messages, messages, ...features.filter(() => random.chance(share))];
  if (chosen.length < 4) chosen.push(pick(features), pick(features));
  let depth = 0;
  function some(count: number): Operation[] {
    depth++;
    const operations = Array.from({ length: count }, () => (depth > 2 ? messages : pick(chosen))());
    depth--;
    return operations.flat();
  }
  return some(length).slice(0, length);
}

/** Returns a shorter sequence that still fails. Leaves out ever smaller runs of operations. */
export async function shrunk<T>(
  failing: T[],
  fails: (sequence: T[]) => Promise<boolean>,
): Promise<T[]> {
  let shortest = failing;
  for (let size = Math.ceil(failing.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let at = 0; at < shortest.length;) {
      const tried = shortest.toSpliced(at, size);
      if (await fails(tried)) shortest = tried;
      else at += size;
    }
  }
  return shortest;
}
