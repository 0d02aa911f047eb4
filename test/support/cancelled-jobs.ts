/** An agent whose jobs are cancelled, the server that it calls, and the tests that hold for each SDK with promises. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { WaitKind } from "../../src/gen/caxton/v1/actor.ts";
import { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
import { type KitNode, manifestOf } from "../web/kit-node.ts";
import { APPS, FILES } from "./job-programs.ts";
import { until } from "./until.ts";

export const CANCELLED = { code: "MESSAGE_CANCELLED" };

/** Stands for a model. It answers `/hang` and `/gate` only when a test says so, and never ends `/endless`. */
class JobServer {
  url = "";
  readonly #calls = new Map<string, ServerResponse[]>();
  readonly #server = createServer((request, response) => {
    const path = request.url!.slice(1);
    this.#calls.set(path, [...this.calls(path), response]);
    if (path.startsWith("endless")) response.write("first");
    else if (!/^(hang|gate)/.test(path)) response.end();
  });

  async start(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  calls(path: string): ServerResponse[] {
    return this.#calls.get(path) ?? [];
  }

  async called(path: string, times = 1): Promise<ServerResponse> {
    await until(() => this.calls(path).length >= times);
    return this.calls(path).at(-1)!;
  }

  closed(path: string): Promise<void> {
    return until(() => this.calls(path).every(({ closed }) => closed));
  }
}

export class Jobs {
  readonly server = new JobServer();
  readonly #node: { readonly client: CaxtonClient };
  readonly language: keyof typeof FILES;

  constructor(node: { readonly client: CaxtonClient }, language: keyof typeof FILES) {
    this.#node = node;
    this.language = language;
  }

  async deploy(
    agent: string,
    spec: object = {},
    files: Record<string, string> = FILES[this.language],
  ): Promise<void> {
    const { url } = this.server;
    const own = { config: { server: url }, egress: [{ host: url, idempotent: true }], ...spec };
    const value = { language: this.language, files };
    const manifest = manifestOf(agent, own);
    await this.#node.client.deploy({ manifest, source: { $case: "bundle", value } });
  }

  /** Starts a job at the actor `NAME-lead`, with the id NAME. Resolves with its reply or its error. */
  start(text: string, agent = "job"): Promise<unknown> {
    const id = text.split(" ")[1]!;
    const asked = this.#node.client.ask(`default/${agent}/${id}-lead`, text, { id });
    return asked.then(
      (reply) => reply.text,
      (error: unknown) => error,
    );
  }

  async cancel(id: string, agent = "job"): Promise<CancelOutcome> {
    const receiver = `default/${agent}/${id}-lead`;
    return (await this.#node.client.messages.cancelMessage({ receiver, id })).outcome;
  }

  /** Cancels the job when it waits for the model. Resolves with its reply or its error. */
  async cancelled(text: string, agent = "job", calls = 1): Promise<unknown> {
    const name = text.split(" ")[1]!;
    const result = this.start(text, agent);
    await this.server.called(`hang/${name}`, calls);
    expect(await this.cancel(name, agent)).toBe(CancelOutcome.STOPPING);
    return result;
  }

  async notes(name: string, agent = "job"): Promise<string[]> {
    return (await this.#node.client.ask(`default/${agent}/${name}`, "notes")).json<string[]>();
  }

  /** Expects each level of a `chain` to have compensated once, and the model's connection to be closed. */
  async expectUndone(name: string, levels: number, agent = "job"): Promise<void> {
    const all = Array.from({ length: levels }, (_, level) => [`asked${level}`, `sent${level}`]);
    await until(async () => (await this.notes(name, agent)).length >= 2 * levels);
    expect((await this.notes(name, agent)).sort()).toEqual(all.flat().sort());
    await this.server.closed(`hang/${name}`);
  }

  async logOf(name: string): Promise<string> {
    const lines = this.#node.client.agents.streamAgentLog({ namespace: "default", name });
    return JSON.stringify(await Array.fromAsync(lines));
  }

  async deadLetters(agent = "job"): Promise<string[]> {
    const request = { namespace: "default", agent };
    const { deadLetters } = await this.#node.client.deadLetters.listDeadLetters(request);
    return deadLetters.map(({ code, message }) => `${code} ${message!.id}`);
  }
}

/** The agent `job` must be deployed. */
export function testCancellation(node: KitNode, jobs: Jobs): void {
  const { server } = jobs;

  test("a cancellation follows three levels of asks, and each level compensates once", async () => {
    expect(await jobs.cancelled("chain deep 2")).toMatchObject(CANCELLED);
    await jobs.expectUndone("deep", 3);
    const calls = ["hang", "undo0", "undo1", "undo2"].map((path) => server.calls(`${path}/deep`));
    expect(calls.map(({ length }) => length)).toEqual([1, 1, 1, 1]);
    expect(await jobs.cancel("deep")).toBe(CancelOutcome.FINISHED);
    expect(await jobs.deadLetters()).toEqual([]);
  });

  test("all waits end, and the handler makes no further call", async () => {
    expect(await jobs.cancelled("waits all")).toBe("MESSAGE_CANCELLED AbortError");
    const { waits } = await node.client.actors.getActor({ address: "default/job/all-lead" });
    expect([server.calls("late/all"), await jobs.notes("all")]).toEqual([[], []]);
    expect(waits.filter(({ kind }) => !kind.endsWith("HTTP"))).toEqual([]);
  });

  test("a response that is arriving is closed, and the handler can reply with what it has", async () => {
    expect(await jobs.cancelled("stream partial")).toBe("first");
    await server.closed("endless/partial");
  });

  test("an error during the compensation undoes nothing, and leaves a dead letter", async () => {
    await jobs.deploy("botching");
    const failure = { ...CANCELLED, message: expect.stringContaining("botched") as string };
    expect(await jobs.cancelled("botch spoilt", "botching")).toMatchObject(failure);
    await node.crash();
    await expect.poll(() => jobs.notes("spoilt", "botching")).toEqual(["sent"]);
    expect(await jobs.notes("spoilt-lead", "botching")).toEqual([]);
    expect(await jobs.deadLetters("botching")).toEqual(["MESSAGE_CANCELLED spoilt"]);
    expect(await jobs.start("botch spoilt", "botching")).toMatchObject(failure);
    expect(await jobs.cancelled("botch refused terminal", "botching")).toMatchObject(failure);
    expect(await jobs.deadLetters("botching")).toContain("MESSAGE_CANCELLED refused");
  });

  test("a compensation that fails in a long turn is reported too, also in the history", async () => {
    await jobs.deploy("slow");
    const failure = { ...CANCELLED, message: expect.stringContaining("botched") as string };
    expect(await jobs.cancelled("botch long long", "slow")).toMatchObject(failure);
    await expect.poll(() => jobs.notes("long", "slow")).toEqual(["sent"]);
    expect(await jobs.deadLetters("slow")).toEqual(["MESSAGE_CANCELLED long"]);
    const errors: string[] = [];
    const steps = node.client.history.streamActorHistory({ address: "default/slow/long-lead" });
    for await (const { step } of steps) if (step?.code) errors.push(`${step.code}: ${step.reason}`);
    expect(errors).toEqual([
      expect.stringMatching(/^MESSAGE_CANCELLED: the compensation .* has failed: .*botched/s),
    ]);
  });

  test.for([
    ["both", [200, 200], undefined],
    ["partial", [200, 200], undefined],
    // In Python, the first branch is the body of a TaskGroup.
    ["body", [200, 200], undefined],
    ["first", [400, 200], "botched gate-a"],
    ["last", [200, 400], "botched gate-b"],
    ["each", [400, 400], "botched gate-a"],
    ["partial", [200, 400], "botched gate-b"],
    ["hanging", [200], "Unfinished: an HTTP call to 127.0.0.1:"],
  ] as const)(
    "a handler ends with the last of its parallel compensations (%s, %j)",
    async ([how, statuses, failure]) => {
      const [name, agent] = [`${how}${statuses.join("")}`, how === "hanging" ? "parallel" : "job"];
      if (how === "hanging") await jobs.deploy(agent, { cancelGraceMs: 3000 });
      const result = jobs.cancelled(`parallel ${name} ${how}`, agent, 2);
      const address = `default/${agent}/${name}-lead`;
      const gates = ["gate-a", "gate-b"];
      const calls = await Promise.all(gates.map((gate) => server.called(`${gate}/${name}`)));
      calls[0]!.writeHead(statuses[0]).end();
      if (statuses[0] === 200 && how !== "hanging")
        await until(async () => (await jobs.notes(name, agent)).length > 0);
      // The first branch has its last answer when only the call of the second one is left.
      await until(async () => {
        const { waits } = await node.client.actors.getActor({ address });
        return waits.filter(({ kind }) => kind !== WaitKind.HANDLER).length <= 1;
      });
      if (statuses[1] !== undefined) calls[1]!.writeHead(statuses[1]).end();
      if (failure === undefined && how === "partial") expect(await result).toBe("partial");
      else
        expect(await result).toMatchObject({
          ...CANCELLED,
          message: expect.stringContaining(failure ?? ""),
        });
      if (how !== "hanging")
        expect(await jobs.notes(name)).toEqual(gates.filter((_, i) => statuses[i] === 200));
      const letters = await jobs.deadLetters(agent);
      if (how === "each")
        await expect
          .poll(() => jobs.logOf(agent))
          .toMatch(/a compensation failed.*botched gate-b/s);
      expect(letters.includes(`${CANCELLED.code} ${name}`)).toBe(failure !== undefined);
    },
  );

  test.each(jobs.language === "python" ? ["gather", "group"] : ["gather"])(
    "shielded code finishes beside work that is cancelled, and the handler does not succeed (%s)",
    async (how) => {
      const gate = server.called(`gate/${how}`);
      const result = jobs.start(`beside ${how} ${how}`);
      await Promise.all([gate, server.called(`hang/${how}`)]);
      await jobs.cancel(how);
      await server.closed(`hang/${how}`);
      (await gate).end();
      expect(await result).toMatchObject(CANCELLED);
      expect(await jobs.notes(how)).toEqual(["refunded"]);
    },
  );

  test.for([
    ["begins after its handler has thrown", "sibling late", "botched"],
    ["begins after the retries of a package", "sibling retried package", "botched"],
    [
      "waits for a job that is not shielded",
      "limited limited",
      "the compensation (has awaited|was cancelled)",
    ],
  ] as const)("a compensation that %s and fails leaves a dead letter", async ([, text, reason]) => {
    const name = `${text.split(" ")[1]}-undo`;
    const result = await jobs.cancelled(text.replace(/ \w+/, ` ${name}`));
    expect(result).toMatchObject({ ...CANCELLED, message: expect.stringMatching(reason) });
    expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} ${name}`);
  });

  const cutOff = ["direct", "unawaited", "late", "parallel", "nested", "callback", "exit"];
  if (jobs.language === "typescript")
    cutOff.push(
      "logged",
      "signal",
      "returned",
      "thrown",
      "helper",
      "retried",
      "settled",
      "using",
      "inline",
      "loop",
      "unclosable",
      "aborted",
    );
  test.each(cutOff)(
    "a compensation that needs a result of cancelled work leaves a dead letter (%s)",
    async (how) => {
      const name = `token-${how}`;
      expect(await jobs.cancelled(`token ${name} ${how}`)).toMatchObject(CANCELLED);
      expect(await jobs.notes(name)).not.toContain("undone");
      expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} ${name}`);
    },
  );

  const rethrows = ["helper", "prompt", "caught", "exit"];
  if (jobs.language === "typescript")
    rethrows.push(
      "reject",
      "tolerant",
      "ignoring",
      "logging",
      "shielding",
      "choosing",
      "looping",
      "streaming",
    );
  test.each(rethrows)(
    "a compensation that rethrows the cancellation leaves no dead letter (%s)",
    async (how) => {
      const name = `rethrow-${how}`;
      expect(await jobs.cancelled(`rethrow ${name} ${how}`)).toMatchObject(CANCELLED);
      expect(await jobs.deadLetters()).not.toContain(`${CANCELLED.code} ${name}`);
    },
  );

  test("a compensation in a generator that fails leaves a dead letter", async () => {
    const failure = { ...CANCELLED, message: expect.stringContaining("AGENT_NOT_FOUND") as string };
    expect(await jobs.cancelled("generator generated")).toMatchObject(failure);
    expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} generated`);
  });

  test("the error page of a web framework hides neither a cancellation nor a failed compensation", async () => {
    const http = [{ path: "/{id}", key: "{id}", public: true, cancellable: true }];
    await jobs.deploy("app", { http }, APPS[jobs.language]);
    const statuses: number[] = [];
    for (const [letters, agent] of ["job", "absent", "late"].entries()) {
      const [path, id] = [`app/${agent}`, "a-request-of-the-app"];
      const response = node.fetch(path, { method: "POST", headers: { "caxton-request-id": id } });
      await server.called(`hang/app-${agent}`);
      await node.fetch(path, { method: "POST", headers: { "caxton-cancel-request": id } });
      statuses.push((await response).status);
      expect(await jobs.deadLetters("app")).toHaveLength(letters);
    }
    const request = { namespace: "default", agent: "app" };
    const { deadLetters } = await node.client.deadLetters.listDeadLetters(request);
    expect(deadLetters.filter(({ reason }) => reason.includes("AGENT_NOT_FOUND"))).toHaveLength(1);
    const failed = jobs.language === "python" ? 500 : 409;
    expect(statuses).toEqual([409, failed, failed]);
  });

  const verbs = ["shield", "saga", "release", "second"];
  if (jobs.language === "python") verbs.push("last", "nested", "standard");
  test.each(verbs)("%s: shielded code that is running finishes", async (verb) => {
    const result = jobs.start(`${verb} ${verb}`);
    const call = await server.called(`hang/${verb}`);
    expect(await jobs.cancel(verb)).toBe(CancelOutcome.STOPPING);
    expect(await jobs.cancel(verb)).toBe(CancelOutcome.STOPPING);
    call.end();
    expect(await result).toMatchObject(CANCELLED);
    expect([await jobs.notes(verb), server.calls(`late/${verb}`)]).toEqual([["paid"], []]);
  });

  test("a handler that goes on is ended after its grace period, and leaves a dead letter", async () => {
    await jobs.deploy("stubborn", { cancelGraceMs: 100 });
    expect(await jobs.cancelled("ignore deaf", "stubborn")).toMatchObject({
      ...CANCELLED,
      message: expect.stringContaining("spec.cancelGraceMs") as string,
    });
    expect(await jobs.deadLetters("stubborn")).toEqual(["MESSAGE_CANCELLED deaf"]);
    expect(await jobs.notes("deaf-lead", "stubborn")).toEqual([]);
  });

  test.each(["caught", "uncaught"])(
    "an ask with `cancel` cancels its receiver when it is given up (%s)",
    async (name) => {
      await jobs.deploy("leaving", { attemptsMax: 1 });
      const result = jobs.start(`abandon ${name} ${name}`, "leaving");
      await server.called(`hang/${name}`);
      (await server.called(`gate/${name}`)).end();
      expect(await result).toEqual(name === "caught" ? "abandoned" : expect.any(Error));
      await jobs.expectUndone(name, 1, "leaving");
    },
  );

  test("without `cancel`, the receiver of an abandoned ask goes on", async () => {
    const result = jobs.start("abandon kept keep");
    const call = await server.called("hang/kept");
    (await server.called("gate/kept")).end();
    expect(await result).toBe("abandoned");
    const { actors } = node.client;
    const lead = { address: "default/job/kept-lead" };
    await until(async () => (await actors.getActor(lead)).waits.length === 0);
    expect([await jobs.notes("kept"), call.closed]).toEqual([[], false]);
    call.end();
    await jobs.expectUndone("kept", 1);
  });

  test("a crash right after the cancellation loses and repeats no compensation", async () => {
    void jobs.start("chain crash 2");
    await server.called("hang/crash");
    await jobs.cancel("crash");
    await node.crash();
    await jobs.expectUndone("crash", 3);
    expect(await jobs.start("chain crash 2")).toMatchObject(CANCELLED);
  });
}
