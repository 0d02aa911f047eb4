/** Runs operations on a real node and on the model, and compares the two after each. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { WebSocket } from "ws";
import { type CaxtonClient, CaxtonError, connect } from "../../sdk/client-ts/index.ts";
import { restore as restoreBackup } from "../backup/restore-support.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import {
  deployed,
  handle,
  type Item,
  type Model,
  newModel,
  ran,
  restore,
  sourceOf,
} from "./model.ts";
import { LIMITS, type Operation, ROOM } from "./operations.ts";

const AGENT = { namespace: "default", name: "list" };
const HTTP = [
  { method: "GET", path: "/socket/{key}", key: "{key}", public: true, websocket: true },
  { method: "GET", path: "/{key}", key: "{key}", public: true },
];
const WHILE_SUSPENDED = new Set([
  "send",
  "batch",
  "retry",
  "kill",
  "deploy",
  "resume",
  "backup",
  "restore",
]);

const addressOf = (key: string): string => `default/list/${key}`;
const keyOf = (address: string): string => address.split("/")[2]!;
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const isCode = (error: unknown, pattern: RegExp): boolean =>
  error instanceof CaxtonError && pattern.test(error.code);

/** Rejects at the first operation after which the node differs from the model. */
export async function runOperations(operations: readonly Operation[]): Promise<void> {
  const run = new Run();
  try {
    await run.begin();
    for (const [i, operation] of operations.entries()) {
      await run.step(operation).catch((cause: unknown) => {
        throw new Error(`operation ${i}, ${JSON.stringify(operation)}: ${String(cause)}`, {
          cause,
        });
      });
    }
    await run.end();
  } finally {
    await run.dispose();
  }
}

class Run {
  readonly #folder = mkdtempSync(join(tmpdir(), "caxton-model-"));
  #directory = join(this.#folder, "data");
  #server!: ServerProcess;
  #client!: CaxtonClient;
  #socket: WebSocket | undefined;
  #model = newModel();
  #backup: { file: string; model: Model } | undefined;
  /** Numbers of the versions, by their hashes. */
  readonly #versions = new Map<string, number>();
  /** The lists that actors had before the messages of the present operation. */
  readonly #before = new Map<string, string[]>();
  #count = 0;
  #mayEvictLetters = false;
  #hadQuota = false;

  async begin(): Promise<void> {
    await this.#start("usual");
    await this.#deploy({});
  }

  async step(operation: Operation): Promise<void> {
    if (this.#model.isSuspended && !WHILE_SUSPENDED.has(operation.kind)) return;
    await this.#apply(operation);
    await this.#compare();
  }

  /** Compares the variables too, which a restart rebuilds by replay. */
  async end(): Promise<void> {
    await this.step({ kind: "resume" });
    await this.step({ kind: "kill", keys: [], limits: "usual" });
    for (const [key, { items }] of this.#model.actors) {
      expect((await this.#client.ask(addressOf(key), "")).json(), key).toEqual(items);
    }
  }

  async dispose(): Promise<void> {
    await this.#kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #apply(operation: Operation): Promise<unknown> {
    switch (operation.kind) {
      case "send":
        return this.#send([this.#item(operation.key, operation.isFlaky)]);
      case "batch":
        return this.#send(operation.keys.map((key) => this.#item(key)));
      case "ask":
        return this.#ask(this.#item(operation.key, operation.isFlaky));
      case "stream":
        return this.#stream(this.#item(operation.key));
      case "socket":
        return this.#sendOnSocket(this.#item(ROOM, operation.isFlaky));
      case "kill":
        return this.#killDuring(
          operation.keys.map((key) => this.#item(key)),
          operation.limits,
        );
      case "retry":
        return this.#retry(operation.back);
      case "revert":
      case "fork":
        return this.#copy(operation.kind, operation.key, operation.back);
      case "delete":
        return this.#delete(operation.key);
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
      case "suspend":
      case "resume":
        return this.#suspend(operation.kind === "suspend");
      case "backup":
        return this.#backUp();
      case "restore":
        return this.#restoreBackup();
    }
  }

  // --- The node ---

  async #start(limits: keyof typeof LIMITS): Promise<void> {
    this.#mayEvictLetters = limits === "few letters";
    this.#server = await startServerProcess({ directory: this.#directory, sets: LIMITS[limits] });
    this.#client = connect({ endpoint: this.#server.endpoint, attemptsMax: 1 });
  }

  async #kill(): Promise<void> {
    await this.#server.kill("SIGKILL");
    this.#client.close();
    this.#socket?.terminate();
    this.#socket = undefined;
  }

  async #killDuring(items: Item[], limits: keyof typeof LIMITS): Promise<void> {
    // With a quota, the first attempt may be refused and a later one to the same actor accepted.
    const early = this.#hadQuota ? [] : items.map((each) => this.#sendOne(each));
    await Promise.race(early.length > 0 ? early : [undefined]);
    const ended = Promise.allSettled(early);
    await this.#kill();
    await ended;
    await this.#start(limits);
    await this.#send(items);
  }

  async #backUp(): Promise<void> {
    const file = join(this.#folder, `backup-${++this.#count}`);
    const env = { CAXTON_ENDPOINT: this.#server.endpoint };
    expect(await runCommand(["backup", "create", file], env)).toMatchObject({ code: 0 });
    this.#backup = { file, model: structuredClone(this.#model) };
  }

  async #restoreBackup(): Promise<void> {
    if (this.#backup === undefined) return;
    await this.#kill();
    this.#directory = join(this.#folder, `data-${++this.#count}`);
    const restored = await restoreBackup([this.#backup.file, "--to-directory", this.#directory]);
    expect(restored.code, restored.output).toBe(0);
    this.#model = structuredClone(this.#backup.model);
    await this.#start("usual");
  }

  // --- Messages ---

  #item(key: string, isFlaky = false): Item {
    return { key, item: `${isFlaky ? "flaky" : "item"}-${++this.#count}` };
  }

  #accepted(item: Item): void {
    const model = this.#model;
    if (model.isSuspended) return void model.waiting.push(item);
    if (!this.#before.has(item.key))
      this.#before.set(item.key, model.actors.get(item.key)?.items ?? []);
    handle(model, item);
  }

  /** Resolves with false if a quota has refused a new actor. */
  async #unlessRefused(key: string, call: Promise<unknown>): Promise<boolean> {
    try {
      await call;
      return true;
    } catch (error) {
      if (!isCode(error, /QUOTA/) || !this.#hadQuota || this.#model.actors.has(key)) throw error;
      expect(error).toMatchObject({ noEffect: true });
      return false;
    }
  }

  #sendOne({ key, item }: Item): Promise<unknown> {
    return this.#client.send(addressOf(key), item, { id: item });
  }

  async #send(items: readonly Item[]): Promise<void> {
    const sent = items.map((each) => this.#unlessRefused(each.key, this.#sendOne(each)));
    for (const [i, isAccepted] of (await Promise.all(sent)).entries()) {
      if (isAccepted) this.#accepted(items[i]!);
    }
  }

  async #ask(item: Item): Promise<void> {
    let answer: unknown;
    const asked = this.#client.ask(addressOf(item.key), item.item).then(
      (reply) => (answer = reply.json()),
      (error: unknown) =>
        isCode(error, /AGENT_FAILED/) ? (answer = "failed") : Promise.reject(error),
    );
    if (!(await this.#unlessRefused(item.key, asked))) return;
    this.#accepted(item);
    const { items } = this.#model.actors.get(item.key)!;
    expect(answer).toEqual(item.item.startsWith("flaky") ? "failed" : items);
  }

  #urlOf(scheme: string, path: string): string {
    return `${scheme}://127.0.0.1:${this.#server.restPort}/agents/default/list/${path}`;
  }

  async #stream(item: Item): Promise<void> {
    if (this.#hadQuota && !this.#model.actors.has(item.key)) return;
    const response = await fetch(this.#urlOf("http", item.key), {
      headers: { "x-item": item.item },
    });
    this.#accepted(item);
    const { items } = this.#model.actors.get(item.key)!;
    expect((await response.text()).trimEnd().split("\n")).toEqual(items);
  }

  async #sendOnSocket(item: Item): Promise<void> {
    if (this.#socket === undefined) {
      if (this.#hadQuota && !this.#model.actors.has(ROOM)) return;
      this.#socket = new WebSocket(this.#urlOf("ws", `socket/${ROOM}`));
      await once(this.#socket, "open");
    }
    this.#socket.send(item.item);
    this.#accepted(item);
  }

  /** A client that follows the room's changes must learn that its state was replaced. */
  async #expectSocketToClose(key: string): Promise<void> {
    if (key !== ROOM || this.#socket === undefined) return;
    await expect.poll(() => this.#socket!.readyState).toBe(WebSocket.CLOSED);
    this.#socket = undefined;
  }

  async #letters() {
    const { deadLetters } = await this.#client.deadLetters.listDeadLetters({ pageSize: 1000 });
    return deadLetters.map(({ id, message }) => ({
      id,
      key: keyOf(message!.receiver),
      item: textOf(message!.content),
    }));
  }

  /** A retry runs its message, or is refused and leaves the letter. */
  async #retry(back: number): Promise<void> {
    const model = this.#model;
    const letter = model.deadLetters[back];
    if (letter === undefined) return;
    const { id } = (await this.#letters()).find(({ item }) => item === letter.item)!;
    try {
      await this.#client.deadLetters.retryDeadLetter({ id });
    } catch (error) {
      if (isCode(error, /SOCKET_EXPIRED/) && letter.key === ROOM) return;
      throw error;
    }
    model.deadLetters.splice(back, 1);
    this.#accepted(letter);
  }

  // --- Operators ---

  async #deploy(upgrade: object): Promise<void> {
    const model = this.#model;
    if (model.canary !== undefined) return;
    const version = this.#versions.size + 1;
    const value = { language: "typescript", files: { "index.ts": sourceOf(version) } };
    const { agent, rollout } = await this.#client.deploy({
      manifest: manifest("list", JSON.stringify({ attemptsMax: 1, http: HTTP, upgrade })),
      source: { $case: "bundle", value },
    });
    this.#versions.set(rollout?.version ?? agent!.version, version);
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
    if (model.stable === 1 && model.canary === undefined && this.#versions.size === 1) return;
    const answer = await this.#client.releases.rollBackAgent({ ...AGENT, restore: restores });
    if (model.canary === undefined) model.stable = model.previous;
    Object.assign(model, { previous: model.stable, canary: undefined });
    expect(this.#versions.get(answer.version)).toBe(model.stable);
    if (!restores || !answer.changed) return;
    const room = model.actors.get(ROOM)?.items;
    const named = answer.restore!.unrestoredExamples.map(keyOf);
    expect(named).toEqual(expect.arrayContaining(restore(model)));
    if (room !== model.actors.get(ROOM)?.items) await this.#expectSocketToClose(ROOM);
  }

  async #copy(kind: "revert" | "fork", key: string, back: number): Promise<void> {
    const { actors } = this.#model;
    const past = actors.get(key)?.past.at(-1 - back);
    if (past === undefined || (kind === "fork" && this.#hadQuota)) return;
    const [address, point] = [
      addressOf(key),
      { point: { $case: "turn", value: past.turn } } as const,
    ];
    const { actor } = await (kind === "revert"
      ? this.#client.actors.revertActor({ address, to: point })
      : this.#client.actors.forkActor({ address, key: `fork-${++this.#count}`, at: point }));
    actors.set(keyOf(actor!.address), {
      items: past.items,
      version: this.#versions.get(actor!.version)!,
      past: kind === "revert" ? actors.get(key)!.past : [],
    });
    if (kind === "revert") await this.#expectSocketToClose(key);
  }

  async #delete(key: string): Promise<void> {
    const model = this.#model;
    if (!model.actors.delete(key)) return;
    await this.#client.actors.deleteActor({ address: addressOf(key) });
    model.deadLetters = model.deadLetters.filter((letter) => letter.key !== key);
    await this.#expectSocketToClose(key);
  }

  async #setQuota(isSet: boolean): Promise<void> {
    this.#hadQuota ||= isSet;
    const spec = isSet ? { quota: { actorsMax: 2 } } : {};
    const head = { apiVersion: "caxton/v1", kind: "Namespace", metadata: { name: "default" } };
    await this.#client.namespaces.setNamespace({ manifest: JSON.stringify({ ...head, spec }) });
  }

  async #suspend(isSuspended: boolean): Promise<void> {
    const model = this.#model;
    await this.#client.agents[isSuspended ? "suspendAgent" : "resumeAgent"](AGENT);
    model.isSuspended = isSuspended;
    for (const item of model.waiting.splice(0)) this.#accepted(item);
  }

  // --- Comparison ---

  async #observe() {
    const { actors } = await this.#client.actors.listActors({ pageSize: 1000 });
    const lists = actors.map(async ({ address }) => {
      const { entries } = await this.#client.state.listState({ address, prefix: "items" });
      return entries.map(({ value }) => [keyOf(address), JSON.parse(textOf(value))] as const);
    });
    const isQuiet = this.#model.isSuspended || actors.every(({ status }) => /IDLE/.test(status));
    const letters = (await this.#letters()).map(({ item }) => item).sort();
    return { isQuiet, lists: Object.fromEntries((await Promise.all(lists)).flat()), letters };
  }

  async #compare(): Promise<void> {
    const model = this.#model;
    const lists = Object.fromEntries([...model.actors].map(([key, { items }]) => [key, items]));
    const wanted = model.deadLetters.map(({ item }) => item).sort();
    const letters = this.#mayEvictLetters ? expect.any(Array) : wanted;
    await expect.poll(() => this.#observe()).toEqual({ isQuiet: true, lists, letters });
    const left = (await this.#letters()).map(({ item }) => item);
    expect(wanted).toEqual(expect.arrayContaining(left));
    model.deadLetters = model.deadLetters.filter(({ item }) => left.includes(item));
    for (const [key, before] of this.#before) {
      const { actor } = await this.#client.actors.getActor({ address: addressOf(key) });
      const [own, version] = [model.actors.get(key)!, this.#versions.get(actor!.version)!];
      expect([model.stable, model.canary], `version of ${key}`).toContain(version);
      ran(own, version, before);
      own.past.push({ turn: actor!.turns, items: own.items });
    }
    this.#before.clear();
  }
}
