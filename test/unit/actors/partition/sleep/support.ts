/** A real shard whose actors can be put to sleep at will. */
import { expect } from "vitest";
import type { ActorInfo } from "../../../../../src/actors/contract/actors.ts";
import { decodeMessage } from "../../../../../src/actors/message/envelope.ts";
import type { AgentShareInfo } from "../../../../../src/actors/partition/query-protocol.ts";
import { CLUSTER_VERSION } from "../../../../../src/base/cluster-version.ts";
import type { NodeLimits } from "../../../../../src/base/config/config-schema.ts";
import { fixture } from "../../../../agents/modules.ts";
import { difference } from "../../../../sim/state-dump.ts";
import { type DrivenAgent, ShardDriver } from "../../../../support/shard-driver.ts";
import { awakeCopyOf } from "../../../../support/sleepers.ts";

export const DAY_MS = 86_400_000;
export const AGENT = "default/probe";
export const wasm = fixture("probe");

export const at = (key: string | number, agent = AGENT) => `${agent}/${key}`;
export const numbers = (count: number) => Array.from({ length: count }, (_, i) => i);

/** With `awakeActorBytesMax` of 0, every idle actor falls asleep as soon as its memory is unloaded. */
export function sleepyShard(
  agents: readonly DrivenAgent[] = [{ name: "probe", wasm }],
  limits: Partial<NodeLimits> = {},
  partitions = 1,
): ShardDriver {
  const driver = new ShardDriver(agents, partitions, { awakeActorBytesMax: 0, ...limits });
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  driver.settle();
  return driver;
}

export function sendAll(driver: ShardDriver, addresses: readonly string[], text: string): void {
  for (const address of addresses) driver.submit(address, text);
  driver.settle();
}

export function checkpointNow(driver: ShardDriver): void {
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.settle();
}

/** Puts all actors to sleep but `awake` ones. */
export function sleep(driver: ShardDriver, awake = 0): void {
  driver.unload();
  checkpointNow(driver);
  // The checkpoint may have caused a pack to be emptied, which wakes its actors.
  if (driver.state.actors.size > awake) checkpointNow(driver);
  expect(driver.state.actors.size).toBe(awake);
}

export function pass(driver: ShardDriver, ms: number): void {
  driver.nowMs += ms;
  driver.tick();
}

export const infoOf = (driver: ShardDriver, address: string) =>
  driver.query({ kind: "actor", partition: 0, address }) as ActorInfo | undefined;

export const shareOf = (driver: ShardDriver) =>
  (driver.query({ kind: "agents", partition: 0 }) as AgentShareInfo[])[0]!;

export function valueOf(driver: ShardDriver, address: string, key: string): string | undefined {
  const entry = driver.query({ kind: "state", partition: 0, address, key });
  return entry === undefined
    ? undefined
    : Buffer.from((entry as { value: Uint8Array }).value).toString();
}

/** Checks that the state equals that of a recovery from the whole log, in which no actor has ever slept. */
export function expectSameAsLog(driver: ShardDriver): void {
  const revision = (id: number) => driver.revision(id);
  const recovery = driver.newRecovery();
  recovery.onDivergence = (reason) => expect.fail(reason);
  for (const [i, frame] of driver.log.get(0)!.entries()) recovery.apply(i + 1, frame);
  recovery.finish();
  const live = awakeCopyOf(driver.state, revision, (sha256) => driver.blobs.get(sha256));
  expect(difference(live, recovery.state)).toBeUndefined();
}

/** Returns the texts of the messages that the actor has handled, in the order of its turns in the log. */
export function handledBy(driver: ShardDriver, address: string): string[] {
  const recovery = driver.newRecovery();
  const { state } = recovery;
  const texts: string[] = [];
  const turnDone = state.turnDone.bind(state);
  state.turnDone = (actor, message, nowMs) => {
    const { content } = decodeMessage(message.bytes, message.offset);
    if (actor.address === address) texts.push(Buffer.from(content).toString());
    turnDone(actor, message, nowMs);
  };
  for (const [i, frame] of driver.log.get(0)!.entries()) recovery.apply(i + 1, frame);
  return texts;
}

export type Harm = (blob: Buffer) => Buffer | undefined;
export const isPart = (blob: Buffer) => blob.toString("latin1", 0, 4) === "CXI1";

/** Damages the matching blobs, and returns the function that repairs them. */
export function damage(
  driver: ShardDriver,
  matches = isPart,
  harm: Harm = () => undefined,
): () => void {
  const blobs = [...driver.blobs].filter(([, blob]) => matches(blob));
  expect(blobs).not.toEqual([]);
  for (const [sha256, blob] of blobs) {
    const harmed = harm(blob);
    if (harmed === undefined) driver.blobs.delete(sha256);
    else driver.blobs.set(sha256, harmed);
  }
  return () => {
    for (const [sha256, blob] of blobs) driver.blobs.set(sha256, blob);
  };
}

export function renew(driver: ShardDriver, name: string, replacesPacks: boolean): void {
  for (
    let asks = 0;
    driver.query({ kind: "renew", partition: 0, name, replacesPacks }) === undefined;
    asks++
  )
    expect(asks).toBeLessThan(10);
}
