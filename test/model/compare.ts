/** Compares the server with the model, after each operation. */
import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { until } from "../support/until.ts";
import { addressOf, hasKnownTurns, keyOf, ROOM } from "./agent.ts";
import { type Model, ran } from "./model.ts";
import type { Nodes } from "./nodes.ts";
import type { Page } from "./page.ts";

export interface Compared {
  readonly nodes: Nodes;
  readonly model: Model;
  readonly page: Page | undefined;
  /** Numbers of the versions, by their hashes. */
  readonly versions: ReadonlyMap<string, number>;
  /** The versions that were stable or the canary before or during the operation. */
  readonly earlier: readonly (number | undefined)[];
  /** Whether a node with a lower limit may have evicted dead letters. */
  readonly mayEvict: boolean;
  readonly waitMsMax: number;
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

export async function lettersOf(client: CaxtonClient): Promise<{ id: string; item: string }[]> {
  const { deadLetters } = await client.deadLetters.listDeadLetters({ pageSize: 1000 });
  return deadLetters.map(({ id, message }) => ({ id, item: textOf(message!.content).trimEnd() }));
}

/** Unlike `expect.poll`, fails at once if `read` does. */
export async function expectSoon(
  read: () => Promise<unknown>,
  wanted: unknown,
  waitMsMax: number,
): Promise<void> {
  const endMs = performance.now() + waitMsMax;
  let found: unknown;
  await until(
    async () => isDeepStrictEqual((found = await read()), wanted) || performance.now() > endMs,
  );
  expect(found).toEqual(wanted);
}

/** Waits until the server agrees with the model. The model then learns what only the server decides: versions, turns and evictions. */
export async function compare(compared: Compared): Promise<void> {
  const { nodes, model, page, waitMsMax } = compared;
  const lists = [...model.actors].map(([key, { items }]) => [key, items] as const);
  const hasPage = page !== undefined && !model.isSuspended;
  await expectSoon(
    async () => ({ ...(await observe(compared)), page: hasPage && page.shown }),
    { lists: Object.fromEntries(lists), busy: [], page: hasPage && model.actors.get(ROOM)!.items },
    waitMsMax,
  );
  if (hasPage) page.mayReset = false;
  await compareLetters(compared);
  const keys = model.actors.keys().filter(hasKnownTurns);
  await Promise.all(keys.map((key) => compareVersion(compared, key)));
  expect(nodes.errors).toEqual([]);
}

async function observe({ nodes: { client }, model }: Compared): Promise<object> {
  const list = async () => (await client.actors.listActors({ pageSize: 1000 })).actors;
  const waiting = new Set(model.waiting.map(({ key }) => key));
  // A message that waits has created its actor, which the model gets only when the message is handled.
  const keys = (await list())
    .map(({ address }) => keyOf(address))
    .filter((key) => model.actors.has(key) || !waiting.has(key));
  const lists = await Promise.all(
    keys.map(async (key) => {
      const { entries } = await client.state.listState({
        address: addressOf(key),
        prefix: "items",
      });
      return [key, entries.flatMap(({ value }) => JSON.parse(textOf(value)) as string[])] as const;
    }),
  );
  // Read last: a handler that has changed its list may still fail.
  const busy = (await list()).filter(({ status }) => !model.isSuspended && !/IDLE/.test(status));
  return { lists: Object.fromEntries(lists), busy: busy.map(({ address }) => address) };
}

async function compareLetters({ nodes, model, mayEvict }: Compared): Promise<void> {
  const wanted = model.deadLetters.map(({ item }) => item).sort();
  const found = (await lettersOf(nodes.client)).map(({ item }) => item).sort();
  expect(found, "dead letters").toEqual(wanted.filter((item) => !mayEvict || found.includes(item)));
  // Only a new letter evicts one.
  const known = model.deadLetters.filter(({ wasListed }) => wasListed).length;
  expect(found.length, "dead letters").toBeGreaterThanOrEqual(known || Math.min(wanted.length, 1));
  model.deadLetters = model.deadLetters
    .filter(({ item }) => found.includes(item))
    .map((letter) => ({ ...letter, wasListed: true }));
}

async function compareVersion(compared: Compared, key: string): Promise<void> {
  const { nodes, model, page, versions, earlier } = compared;
  const own = model.actors.get(key)!;
  const { actor } = await nodes.client.actors.getActor({ address: addressOf(key) });
  const version = versions.get(actor!.version)!;
  // Opening and resuming a socket are turns too.
  const hadTurns = own.before !== undefined || (key === ROOM && page !== undefined);
  // An actor that has joined a rollout stays in it.
  const newest = !hadTurns
    ? []
    : own.version === model.canary
      ? [model.canary]
      : [model.stable, model.canary];
  // A socket that a revert has brought back is closed seconds later, which may be just before a deployment.
  const replaced = earlier.filter((each) => each !== model.stable && each !== model.canary);
  const withoutMessage = [own.version, ...(hadTurns ? replaced : []), ...newest];
  const allowed = own.before === undefined ? withoutMessage : newest;
  expect(allowed, `version of ${key}`).toContain(version);
  if (own.before !== undefined) {
    const { entry } = await nodes.client.state.getState({
      address: addressOf(key),
      key: "version",
    });
    expect(Number(textOf(entry!.value)), `version of the code that ${key} has run`).toBe(version);
    own.past.push({ turn: actor!.turns, items: own.items });
  }
  ran(own, version);
}
