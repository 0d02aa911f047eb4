/** Runs operations on a real server and on the model. */
import { once } from "node:events";
import { expect } from "vitest";
import { type CaxtonClient, CaxtonError } from "../../sdk/client-ts/index.ts";
import { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
import { manifest } from "../support/wire.ts";
import { addressOf, AGENT, hasKnownTurns, keyOf, padded, ROOM, sourceOf, SPEC } from "./agent.ts";
import { compare, expectSoon, lettersOf } from "./compare.ts";
import {
  accept,
  actorOf,
  deployed,
  type Item,
  type Model,
  newModel,
  restoreActors,
} from "./model.ts";
import { Nodes } from "./nodes.ts";
import type { Batch, Operation } from "./operations.ts";
import { Page } from "./page.ts";

const ACTORS_MAX = 2;
const EXPIRY_MS = 1000;
/** Time for which the server may differ from the model after an operation. */
const WAIT_MS_MAX = 60_000;
/** Further time after which an operation counts as hanging. */
const HANG_MS = 120_000;
const WHILE_SUSPENDED = new Set([
  "send",
  "batch",
  "retry",
  "cancel",
  "kill",
  "large",
  "deploy",
  "resume",
  "backup",
  "restore",
  "split",
]);

export interface Failure {
  /** Number of the operations that have run, including the failed one. */
  readonly count: number;
  readonly error: unknown;
}

const failedWith = (error: unknown, code: string): boolean =>
  error instanceof CaxtonError && error.code === code;

async function inTime(step: Promise<void>, msMax: number): Promise<void> {
  const hangs = once(AbortSignal.timeout(msMax), "abort").then(() => "hangs");
  expect(await Promise.race([step, hangs]), "the operation").toBeUndefined();
}

/** Ends at the first operation after which the server differs from the model. */
export async function failureOf(
  operations: readonly Operation[],
  nodes: number,
  waitMsMax = WAIT_MS_MAX,
): Promise<Failure | undefined> {
  const run = new Run(nodes, waitMsMax);
  let count = 0;
  try {
    await run.begin();
    for (const operation of operations) {
      count++;
      await inTime(run.step(operation), waitMsMax + HANG_MS);
    }
    await inTime(run.end(), waitMsMax + HANG_MS);
    return undefined;
  } catch (error) {
    return { count, error };
  } finally {
    await run.dispose();
  }
}

class Run {
  readonly #nodes: Nodes;
  readonly #waitMsMax: number;
  readonly #versions = new Map<string, number>();
  #model = newModel();
  #page: Page | undefined;
  #backup: { file: string; model: Model } | undefined;
  #count = 0;
  #isLarge = false;
  #mayEvict = false;
  #earlier: (number | undefined)[] = [];
  /** Stays true until all nodes have started again, because they learn a little later that a quota has ended. */
  #hadQuota = false;

  constructor(nodes: number, waitMsMax: number) {
    this.#nodes = new Nodes(nodes);
    this.#waitMsMax = waitMsMax;
  }

  get #client(): CaxtonClient {
    return this.#nodes.client;
  }

  async begin(): Promise<void> {
    await this.#nodes.startAll();
    await this.#deploy({});
  }

  async step(operation: Operation): Promise<void> {
    if (this.#model.isSuspended && !WHILE_SUSPENDED.has(operation.kind)) return;
    const nodes = this.#nodes;
    this.#mayEvict = nodes.hasAny("few dead letters");
    const earlier = (this.#earlier = [this.#model.stable, this.#model.canary]);
    await this.#apply(operation);
    const [model, page] = [this.#model, this.#page];
    // A page connects again when its actor is gone.
    if (page !== undefined && !model.isSuspended) actorOf(model, ROOM);
    nodes.rotate();
    const mayEvict = this.#mayEvict || nodes.hasAny("few dead letters");
    const waitMsMax = this.#waitMsMax;
    await compare({ nodes, model, page, versions: this.#versions, earlier, mayEvict, waitMsMax });
  }

  /** Compares the variables too, which a restart rebuilds by replay. */
  async end(): Promise<void> {
    await this.step({ kind: "resume" });
    await this.step({ kind: "kill", keys: [], node: 0, limits: "usual" });
    for (const [key, { items }] of this.#model.actors) {
      expect((await this.#client.ask(addressOf(key), "")).json(), key).toEqual(items);
    }
    await this.#expectQuota();
  }

  async dispose(): Promise<void> {
    this.#closePage();
    await this.#nodes.dispose();
  }

  #apply(operation: Operation): Promise<unknown> {
    switch (operation.kind) {
      case "send":
        return this.#send([this.#item(operation.key, operation.isFlaky)]);
      case "batch":
        return this.#send(this.#items(operation));
      case "ask":
        return this.#ask(this.#item(operation.key, operation.isFlaky));
      case "stream":
        return this.#stream(this.#item(operation.key));
      case "socket":
        return this.#sendOnSocket({ ...this.#item(ROOM, operation.isFlaky), isOfSocket: true });
      case "kill":
        return this.#kill(operation);
      case "retry":
        return this.#retry(operation.index);
      case "revert":
      case "fork":
        return this.#copy(operation.kind, operation.key, operation.back);
      case "delete":
        return this.#delete(operation.key, operation.isPrefix);
      case "destroy":
        return this.#destroy(operation.key);
      case "cancel":
        return this.#model.isSuspended ? this.#cancelWaiting() : this.#cancel(operation.key);
      case "task":
        return this.#task(operation.key, operation.during);
      case "expire":
        return this.#expire();
      case "split":
        return this.#split();
      case "deploy":
        return this.#deploy({});
      case "rollout":
        return this.#deploy({ steps: [{ percent: 50, holdMs: 3_600_000 }] });
      case "promote":
      case "abort":
        return this.#endRollout(operation.kind);
      case "rollback":
        return this.#rollBack(operation.restores);
      case "quota":
        return this.#setQuota(operation.isSet);
      case "large":
        this.#isLarge = operation.isSet;
        return Promise.resolve();
      case "suspend":
      case "resume":
        return this.#suspend(operation.kind === "suspend");
      case "backup":
        return this.#backUp();
      case "restore":
        return this.#restoreBackup();
    }
  }

  // --- Messages ---

  #item(key: string, isFlaky = false, kind = isFlaky ? "flaky" : "item"): Item {
    const size = this.#isLarge ? "-large" : "";
    return { key, item: `${kind}-${++this.#count}${size}` };
  }

  #items({ keys, via }: Batch): Item[] {
    if (via === undefined) return keys.map((key) => this.#item(key));
    // The sends of the actor `via` would overlap with messages that wait.
    if (this.#model.isSuspended) return [];
    const reachable = keys.filter((key) => !this.#mayRefuse(key));
    return reachable.map((key) => ({ key: via, item: `${key}:${this.#item(key).item}` }));
  }

  #mayRefuse(key: string): boolean {
    return this.#hadQuota && !this.#model.actors.has(key);
  }

  /** Resolves with false if a quota has refused a new actor. */
  async #isAdmitted(key: string, call: Promise<unknown>): Promise<boolean> {
    try {
      await call;
      return true;
    } catch (error) {
      if (!failedWith(error, "ACTOR_QUOTA_EXCEEDED") || !this.#mayRefuse(key)) throw error;
      expect(error).toMatchObject({ noEffect: true });
      return false;
    }
  }

  #sendOne({ key, item }: Item): Promise<{ duplicate: boolean }> {
    return this.#client.send(addressOf(key), padded(item), { id: item.replace(":", "-") });
  }

  async #send(items: readonly Item[]): Promise<void> {
    const sent = items.map((each) => this.#isAdmitted(each.key, this.#sendOne(each)));
    const admitted = await Promise.all(sent);
    for (const item of items.filter((_, i) => admitted[i])) accept(this.#model, item);
  }

  async #ask(item: Item): Promise<void> {
    const answer = this.#client.ask(addressOf(item.key), padded(item.item)).then(
      (reply) => reply.json(),
      (error: unknown) => {
        if (failedWith(error, "AGENT_FAILED")) return "failed";
        throw error;
      },
    );
    if (!(await this.#isAdmitted(item.key, answer))) return;
    accept(this.#model, item);
    const { items } = this.#model.actors.get(item.key)!;
    expect(await answer).toEqual(item.item.startsWith("flaky") ? "failed" : items);
  }

  async #cancel(key: string): Promise<void> {
    const item = this.#item(key, false, "endless");
    if (!(await this.#isAdmitted(key, this.#sendOne(item)))) return;
    const { actors, messages } = this.#client;
    const address = addressOf(key);
    const waits = async (): Promise<boolean> =>
      (await actors.getActor({ address })).waits.some(({ messageId }) => messageId === item.item);
    await expectSoon(waits, true, this.#waitMsMax);
    const { outcome } = await messages.cancelMessage({ receiver: address, id: item.item });
    expect(outcome).toBe(CancelOutcome.STOPPING);
    accept(this.#model, item);
  }

  async #task(key: string, during: Operation | undefined): Promise<void> {
    const item = this.#item(key, false, "task");
    if (!(await this.#isAdmitted(key, this.#sendOne(item)))) return;
    actorOf(this.#model, key);
    const open = async (): Promise<string[]> => {
      const { tasks } = await this.#client.tasks.listTasks({
        namespace: "default",
        queue: "items",
      });
      return tasks.map(({ idempotencyKey }) => idempotencyKey);
    };
    await expectSoon(open, [item.item], this.#waitMsMax);
    if (during?.kind === "restore") await this.#backUp();
    if (during !== undefined) await this.#apply(during);
    // A later restore would bring the task back.
    if (during?.kind === "restore") this.#backup = undefined;
    const ran: string[] = [];
    const program = this.#client.serve("default/items", ({ idempotencyKey, text }) => {
      ran.push(idempotencyKey);
      return text;
    });
    await program.ready;
    await expectSoon(open, [], this.#waitMsMax);
    await program.stop();
    const isKept = during?.kind !== "delete";
    expect(ran).toEqual(isKept ? [item.item] : []);
    if (isKept) accept(this.#model, item);
  }

  async #cancelWaiting(): Promise<void> {
    const { waiting } = this.#model;
    // The message of a retried dead letter may have an id that the test does not know.
    const index = waiting.findIndex(({ item }) => item.startsWith("item"));
    if (index < 0) return;
    const [{ key, item }] = waiting.splice(index, 1) as [Item];
    const request = { receiver: addressOf(key), id: item };
    const { outcome } = await this.#client.messages.cancelMessage(request);
    expect(outcome).toBe(CancelOutcome.REMOVED);
    // The message has created the actor.
    actorOf(this.#model, key);
  }

  async #stream(item: Item): Promise<void> {
    const headers = { "x-item": item.item };
    const response = await fetch(`http://${this.#nodes.routes}/${item.key}`, { headers });
    const text = await response.text();
    if (this.#mayRefuse(item.key) && text.includes("ACTOR_QUOTA_EXCEEDED")) return;
    accept(this.#model, item);
    expect(text.trimEnd().split("\n")).toEqual(this.#model.actors.get(item.key)!.items);
  }

  async #sendOnSocket(item: Item): Promise<void> {
    if (this.#mayRefuse(ROOM)) return;
    this.#page ??= new Page(this.#nodes);
    expect(await this.#page.room.send(padded(item.item))).toBe(true);
    accept(this.#model, item);
  }

  #closePage(): void {
    this.#page?.room.close();
    this.#page = undefined;
  }

  /** A retry runs its message, or is refused and leaves the letter. */
  async #retry(index: number): Promise<void> {
    const model = this.#model;
    const letter = model.deadLetters[index];
    if (letter === undefined) return;
    const { id } = (await lettersOf(this.#client)).find(({ item }) => item === letter.item)!;
    try {
      const retried = this.#client.deadLetters.retryDeadLetter({ id });
      if (!(await this.#isAdmitted(letter.key, retried))) return;
    } catch (error) {
      if (failedWith(error, "SOCKET_EXPIRED") && letter.isOfSocket) return;
      throw error;
    }
    model.deadLetters.splice(index, 1);
    accept(model, letter);
  }

  // --- Failures ---

  /** In a cluster, the other nodes take over before the node is back. */
  async #kill(operation: Extract<Operation, { kind: "kill" }>): Promise<void> {
    const nodes = this.#nodes;
    const [items, index] = [this.#items(operation), operation.node % nodes.count];
    // A quota may refuse the first attempt, and accept a later message to the same actor.
    const tried = items.filter(({ key }) => !this.#mayRefuse(key));
    const early = tried.map((each) => this.#sendOne(each));
    const ended = Promise.allSettled(early);
    if (early.length > 0) await Promise.race(early);
    await nodes.kill(index);
    const outcomes = await ended;
    if (nodes.count === 1) {
      this.#hadQuota = this.#model.hasQuota;
      await nodes.start(index, operation.limits);
    }
    // Checked first, because the repeat of all items would deliver a lost one again.
    for (const each of tried.filter((_, i) => outcomes[i]!.status === "fulfilled"))
      expect(await this.#sendOne(each), each.item).toMatchObject({ duplicate: true });
    await this.#send(items);
    if (nodes.count > 1) await nodes.start(index, operation.limits);
    // A partition that moves to such a node evicts dead letters.
    if (nodes.hasAny("few dead letters")) await nodes.settled();
  }

  async #backUp(): Promise<void> {
    const model = structuredClone(this.#model);
    // A restored server's history begins with the backup.
    for (const actor of model.actors.values()) actor.past = [];
    this.#backup = { file: await this.#nodes.backUp(), model };
  }

  async #restoreBackup(): Promise<void> {
    if (this.#backup === undefined) return;
    this.#model = structuredClone(this.#backup.model);
    this.#hadQuota = this.#model.hasQuota;
    if (this.#mayRefuse(ROOM)) this.#closePage();
    this.#page?.expectReset();
    await this.#nodes.restore(this.#backup.file);
  }

  // --- Operators ---

  async #split(): Promise<void> {
    if (!this.#nodes.canSplit) return;
    for (const actor of this.#model.actors.values()) actor.past = [];
    this.#hadQuota = this.#model.hasQuota;
    // The page can resume if its actor stays in the partition, and the log still has the frames after its position.
    if (this.#nodes.splitMoves(addressOf(ROOM))) this.#page?.expectReset();
    else if (this.#page !== undefined) this.#page.mayFailToResume = true;
    await this.#nodes.split();
  }

  async #deploy(upgrade: object, spec: object = {}): Promise<void> {
    const model = this.#model;
    if (model.canary !== undefined) return;
    const version = this.#versions.size + 1;
    const value = { language: "typescript", files: { "index.ts": sourceOf(version) } };
    const { agent, rollout } = await this.#client.deploy({
      manifest: manifest(AGENT.name, JSON.stringify({ ...SPEC, ...spec, upgrade })),
      source: { $case: "bundle", value },
    });
    this.#versions.set(rollout?.version ?? agent!.version, version);
    if (version === 1) return;
    deployed(model);
    if (rollout !== undefined) model.canary = version;
    else Object.assign(model, { previous: model.stable, stable: version });
  }

  async #endRollout(how: "promote" | "abort"): Promise<void> {
    const model = this.#model;
    if (model.canary === undefined) return;
    await this.#client.releases[`${how}Rollout`](AGENT);
    const stable = how === "promote" ? model.canary : model.stable;
    Object.assign(model, { previous: model.stable, stable, canary: undefined });
  }

  async #rollBack(restores: boolean): Promise<void> {
    const model = this.#model;
    const to = model.canary === undefined ? model.previous : model.stable;
    if (to === undefined) return;
    const due = this.#page?.nextReset;
    // The reset may come before the answer.
    if (restores) this.#page?.expectReset(0);
    const answer = await this.#client.releases.rollBackAgent({ ...AGENT, restore: restores });
    Object.assign(model, { stable: to, previous: to, canary: undefined });
    expect(this.#versions.get(answer.version)).toBe(to);
    if (!restores || !answer.changed) return;
    const { restored, unrestored } = restoreActors(model);
    const named = new Set(answer.restore!.unrestoredExamples.map(keyOf).filter(hasKnownTurns));
    expect(named).toEqual(new Set(unrestored.filter(hasKnownTurns)));
    if (restored.includes(ROOM)) this.#page?.expectReset(due);
  }

  async #copy(kind: "revert" | "fork", key: string, back: number): Promise<void> {
    const { actors } = this.#model;
    const past = actors.get(key)?.past.at(-1 - back);
    if (past === undefined) return;
    const address = addressOf(key);
    const point = { point: { $case: "turn", value: past.turn } } as const;
    const copy = kind === "revert" ? key : `${key}-fork-${++this.#count}`;
    // A move of the partition would make the copy fail with ACTOR_CHANGED.
    await this.#nodes.settled();
    if (copy === ROOM) this.#page?.expectReset();
    const call =
      kind === "revert"
        ? this.#client.actors.revertActor({ address, to: point })
        : this.#client.actors.forkActor({ address, key: copy, at: point });
    if (!(await this.#isAdmitted(copy, call))) return;
    const version = this.#versions.get((await call).actor!.version)!;
    actors.set(copy, { items: past.items, version, past: actors.get(copy)?.past ?? [] });
  }

  async #delete(key: string, isPrefix = false): Promise<void> {
    const model = this.#model;
    const keys = isPrefix ? [...model.actors.keys()].filter((each) => each.startsWith(key)) : [key];
    // An actor that has ended may have left dead letters.
    const isKnown = model.actors.has(key) || model.deadLetters.some((each) => each.key === key);
    if (!isPrefix && !isKnown) return;
    for (const each of keys) model.actors.delete(each);
    if (key === ROOM && this.#mayRefuse(ROOM)) this.#closePage();
    if (key === ROOM) this.#page?.expectReset();
    const { actors } = this.#client;
    if (isPrefix) {
      const scope = { namespace: AGENT.namespace, agent: AGENT.name, keyPrefix: key };
      const { addresses } = await actors.deleteActors(scope);
      expect(addresses.map(keyOf).sort()).toEqual(keys.sort());
    } else await actors.deleteActor({ address: addressOf(key) });
    model.deadLetters = model.deadLetters.filter((letter) => !keys.includes(letter.key));
  }

  /** The actor's dead letters stay. */
  async #destroy(key: string): Promise<void> {
    if (!this.#model.actors.delete(key)) return;
    if (key === ROOM) this.#closePage();
    await this.#client.ask(addressOf(key), "destroy");
  }

  /** Deploys a version with expiry, and rolls it back when only the room with its socket is left. */
  async #expire(): Promise<void> {
    const { actors, canary } = this.#model;
    if (canary !== undefined) return;
    // The room may still wait for the socket of a page that was closed while no node ran.
    if (this.#page === undefined) await this.#destroy(ROOM);
    await this.#deploy({}, { expireAfterIdleMs: EXPIRY_MS });
    this.#earlier.push(this.#model.stable);
    for (const key of actors.keys()) if (key !== ROOM) actors.delete(key);
    const listed = async (): Promise<string[]> =>
      (await this.#client.actors.listActors({})).actors.map(({ address }) => keyOf(address));
    await expectSoon(listed, [...actors.keys()], this.#waitMsMax);
    await this.#rollBack(false);
  }

  async #setQuota(isSet: boolean): Promise<void> {
    this.#hadQuota ||= isSet;
    this.#model.hasQuota = isSet;
    const spec = isSet ? { quota: { actorsMax: ACTORS_MAX } } : {};
    const head = { apiVersion: "caxton/v1", kind: "Namespace", metadata: { name: "default" } };
    await this.#client.namespaces.setNamespace({ manifest: JSON.stringify({ ...head, spec }) });
    await this.#expectQuota();
  }

  /** Tries new actors until the server admits or refuses them as the model does. */
  async #expectQuota(): Promise<void> {
    const { hasQuota, actors } = this.#model;
    const admits = async (): Promise<boolean> => {
      const key = `new-${++this.#count}`;
      if (!(await this.#isAdmitted(key, this.#client.ask(addressOf(key), "")))) return false;
      await this.#client.actors.deleteActor({ address: addressOf(key) });
      return true;
    };
    const wanted = !hasQuota || actors.size < ACTORS_MAX;
    await expectSoon(admits, wanted, this.#waitMsMax);
  }

  async #suspend(isSuspended: boolean): Promise<void> {
    const model = this.#model;
    await this.#client.agents[isSuspended ? "suspendAgent" : "resumeAgent"](AGENT);
    model.isSuspended = isSuspended;
    for (const item of model.waiting.splice(0)) accept(model, item);
  }
}
