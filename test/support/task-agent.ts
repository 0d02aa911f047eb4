/** An agent that runs tasks as its messages say, and the tests that hold for each SDK with promises. */
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import {
  type CaxtonClient,
  type ServeOptions,
  type Task,
  type TaskHandler,
  TaskInterruption,
  TaskRejection,
} from "../../sdk/client-ts/index.ts";
import { manifestOf } from "../web/kit-node.ts";
import { until } from "./until.ts";

/** A message is an Order. The agent replies with an Outcome for each input, and keeps the newest ones for the order {}. */
const TYPESCRIPT = `
let outcomes = [];
export async function onMessage(message, ctx) {
  const { queue, inputs = [null], bytes, watches, abortsAtProgress, undo, ...options } = message.json();
  if (queue === undefined) return outcomes;
  const run = async (input) => {
    const progress = [];
    const stop = new AbortController();
    const onProgress = ({ text }) => {
      progress.push(text);
      if (text === "throw") throw new Error("thrown");
      if (abortsAtProgress) stop.abort(new Error("aborted"));
      if (text.startsWith("slow")) return ctx.task("progress-gate", "").then(() => progress.push(JSON.parse(text.slice(4))));
    };
    const more = watches ? { onProgress, signal: stop.signal } : {};
    try {
      const content = bytes && new Uint8Array(bytes).fill(7);
      // Marks each 100 KB, which shows pieces that have changed their positions.
      for (let at = 0; input && at < bytes; at += 1e5) content[at] = at / 1e5 + input;
      const result = await ctx.task(queue, content ?? input, { ...options, ...more });
      let isEcho = content && true;
      for (let at = 0; at < bytes; at += 1e5) isEcho &&= content[at] === result.content[at];
      return { result: bytes ? result.content.length : result.text, type: result.contentType, progress, isEcho };
    } catch (error) {
      if (undo) await ctx.task(undo, input);
      return { code: error.code ?? "", error: error.message, progress };
    }
  };
  return (outcomes = await Promise.all(inputs.map(run)));
}`;

const PYTHON = `
import asyncio, json

SECONDS = {"timeoutMs": "timeout", "attemptTimeoutMs": "attempt_timeout", "retryDelayMs": "retry_delay"}
OTHERS = {"attemptsMax": "attempts_max", "idempotencyKey": "idempotency_key"}
outcomes = []

async def handle(message, ctx):
    global outcomes
    order = message.json()
    if "queue" not in order:
        return outcomes
    options = {name: order[key] / 1000 for key, name in SECONDS.items() if key in order}
    options |= {name: order[key] for key, name in OTHERS.items() if key in order}
    size = order.get("bytes")

    async def run(content):
        progress = []

        async def slowly(text):
            await ctx.task("progress-gate", "")
            progress.append(json.loads(text[4:]))

        def on_progress(step):
            progress.append(step.text)
            if step.text == "throw":
                raise ValueError("thrown")
            if order.get("abortsAtProgress"):
                task.cancel()
            if step.text.startswith("slow"):
                return slowly(step.text)

        watcher = on_progress if order.get("watches") else None
        try:
            task = ctx.task(order["queue"], bytes([7]) * size if size else content, on_progress=watcher, **options)
            result = await task
            return {"result": len(result.content) if size else result.text, "type": result.content_type, "progress": progress}
        except (Exception, asyncio.CancelledError) as error:
            if "undo" in order:
                await ctx.task(order["undo"], content)
            return {"code": getattr(error, "code", ""), "error": str(error), "progress": progress}

    outcomes = await asyncio.gather(*map(run, order.get("inputs", [None])))
    return outcomes
`;

const SOURCES = { typescript: { "index.ts": TYPESCRIPT }, python: { "agent.py": PYTHON } };

export interface Order {
  queue: string;
  inputs?: unknown[];
  /** Size of an input of bytes. In TypeScript, a number in `inputs` adds marks to them. */
  bytes?: number;
  watches?: boolean;
  abortsAtProgress?: boolean;
  /** Queue of the task that compensates a failure. */
  undo?: string;
  timeoutMs?: number;
  attemptTimeoutMs?: number;
  attemptsMax?: number;
  retryDelayMs?: number;
  idempotencyKey?: string;
}

export interface Outcome {
  result?: string | number;
  type?: string;
  code?: string;
  error?: string;
  progress: string[];
  /** Whether the result of an input of bytes has the same marks. Only in TypeScript. */
  isEcho?: boolean;
}

/** Resolves when the attempt is aborted. */
export async function aborted({ signal }: Task): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

export class TaskAgent {
  readonly #node: { readonly client: CaxtonClient };
  readonly #language: keyof typeof SOURCES;
  readonly name: string;

  constructor(
    node: { readonly client: CaxtonClient },
    language: keyof typeof SOURCES,
    name = "tasks",
  ) {
    this.#node = node;
    this.#language = language;
    this.name = name;
  }

  deploy(spec: object = {}) {
    const value = { language: this.#language, files: SOURCES[this.#language] };
    const manifest = manifestOf(this.name, spec);
    return this.#node.client.deploy({ manifest, source: { $case: "bundle", value } });
  }

  /** Each queue has an actor of its own, and the order's id is the queue's name. */
  address(key: string): string {
    return `default/${this.name}/${key}`;
  }

  async runAll(order: Order, key = order.queue): Promise<Outcome[]> {
    const options = { id: order.queue, timeoutMs: 100_000 };
    return (await this.#node.client.ask(this.address(key), order, options)).json();
  }

  async run(order: Order, key = order.queue): Promise<Outcome> {
    return (await this.runAll(order, key))[0]!;
  }

  async send(order: Order, key = order.queue): Promise<void> {
    await this.#node.client.send(this.address(key), order, { id: order.queue });
  }

  /** Waits for the end of the actor's earlier orders. */
  async outcomes(key: string): Promise<Outcome[]> {
    return (await this.#node.client.ask(this.address(key), {}, { timeoutMs: 100_000 })).json();
  }

  async queue(name: string) {
    const { queues } = await this.#node.client.tasks.listQueues({});
    return queues.find((each) => each.name === name);
  }

  /** Serves a queue until the test ends. Returns the attempts so far, and the library's warnings. */
  serve(
    queue: string,
    handler: TaskHandler,
    options: ServeOptions = {},
    client = this.#node.client,
  ) {
    const attempts: Task[] = [];
    const warnings: string[] = [];
    const record = (task: Task) => (attempts.push(task), handler(task));
    const onWarning = (text: string) => warnings.push(text);
    const server = client.serve(`default/${queue}`, record, { onWarning, ...options });
    onTestFinished(() => void server.stop({ abort: true }).catch(() => undefined));
    return { attempts, warnings, server };
  }
}

export function testTasks(node: { readonly client: CaxtonClient }, agent: TaskAgent): void {
  test("a task gets its input, and the agent its result", async () => {
    const { attempts } = agent.serve("double", (task) => ({ n: 2 * task.json<{ n: number }>().n }));
    const outcomes = await agent.runAll({ queue: "double", inputs: [{ n: 1 }, { n: 2 }] });
    expect(outcomes).toMatchObject(
      ['{"n":2}', '{"n":4}'].map((result) => ({ result, type: "application/json" })),
    );
    const facts = { attempt: 1, sender: agent.address("double"), contentType: "application/json" };
    expect(attempts).toMatchObject([facts, facts]);
    expect(attempts[0]!.idempotencyKey).not.toBe(attempts[1]!.idempotencyKey);
  });

  test("a failed attempt is retried with the same key and the last progress", async () => {
    const { attempts } = agent.serve("retried", (task) => {
      if (task.attempt === 3) return task.lastProgress!.text;
      if (task.attempt === 1) task.progress("half");
      throw new Error("not yet");
    });
    const order = { queue: "retried", retryDelayMs: 1, idempotencyKey: "order-7" };
    expect(await agent.run(order)).toMatchObject({ result: "half" });
    expect(attempts.map((each) => each.idempotencyKey)).toEqual(Array(3).fill("order-7"));
  });

  test("the last failure and a rejection reach the agent", async () => {
    const { attempts } = agent.serve("failing", ({ text }) => {
      throw text === "reject" ? new TaskRejection("no funds") : new TypeError("broken");
    });
    const order = { queue: "failing", inputs: ["fail", "reject"], attemptsMax: 2, retryDelayMs: 0 };
    expect(await agent.runAll(order)).toMatchObject([
      {
        code: "TASK_FAILED",
        error: expect.stringContaining("attempt 2 failed: TypeError: broken"),
      },
      { code: "TASK_REJECTED", error: expect.stringContaining("no funds") },
    ]);
    expect(attempts).toHaveLength(3);
  });

  test("a later failure or rejection does not hide an attempt that was cut off", async () => {
    agent.serve("doubted", ({ attempt, text }) => {
      if (attempt === 1) throw new TaskInterruption("connection lost");
      throw text === "reject" ? new TaskRejection("file exists") : new Error("file exists");
    });
    const order = { queue: "doubted", inputs: ["fail", "reject"], attemptsMax: 2, retryDelayMs: 0 };
    const error = expect.stringMatching(/earlier attempt.*file exists/);
    expect(await agent.runAll(order)).toMatchObject(
      Array(2).fill({ code: "OUTCOME_UNKNOWN", error }),
    );
  });

  test("a task that nobody serves ends at its deadline, and leaves its queue", async () => {
    const outcome = await agent.run({ queue: "unserved", timeoutMs: 50 });
    expect(outcome).toMatchObject({
      code: "ASK_TIMEOUT",
      error: expect.stringContaining("not started"),
    });
    expect(await agent.queue("unserved")).toBeUndefined();
  });

  test("an attempt knows its time limit", async () => {
    agent.serve("limited", ({ timeoutMs }) => String(Math.ceil(timeoutMs / 3_600_000)));
    expect(await agent.run({ queue: "limited" })).toMatchObject({ result: "1" });
    const order = { queue: "limited", attemptTimeoutMs: 1e300 };
    expect(await agent.run(order, "unlimited")).toMatchObject({ result: "Infinity" });
  });

  test("an attempt that hangs is aborted at its timeout, and its outcome is unknown", async () => {
    const { attempts } = agent.serve("hanging", aborted);
    const order = { queue: "hanging", attemptTimeoutMs: 200, attemptsMax: 2, retryDelayMs: 0 };
    expect(await agent.run(order)).toMatchObject({ code: "OUTCOME_UNKNOWN" });
    await Promise.all(attempts.map(aborted));
    expect(attempts).toHaveLength(2);
  });

  test("the agent follows the progress, and leaves no wait behind", async () => {
    const waitsFor = async (text: string) => {
      const { tasks } = await node.client.tasks.listTasks({
        namespace: "default",
        queue: "watched",
      });
      return Buffer.from(tasks[0]!.progress).toString() === text;
    };
    agent.serve("watched", async (task) => {
      for (const step of ["one", "two"]) {
        task.progress(step);
        await until(() => waitsFor(step));
      }
      return "done";
    });
    const outcome = await agent.run({ queue: "watched", watches: true });
    expect(outcome).toMatchObject({ result: "done", progress: ["one", "two"] });
    const address = agent.address("watched");
    await until(async () => (await node.client.actors.getActor({ address })).waits.length === 0);
  });

  test.for([
    ["ends", 'slow"stored"', { result: "done", progress: ['slow"stored"', "stored"] }],
    ["fails", "slow{", { code: "", progress: ["slow{"] }],
  ] as const)(
    "a task waits for a progress callback that %s after it",
    async ([how, text, outcome]) => {
      const queue = `slow-${how}`;
      agent.serve(queue, async (task) => {
        task.progress(text);
        await until(async () => (await agent.queue("progress-gate")) !== undefined);
        return "done";
      });
      await agent.send({ queue, watches: true });
      await until(async () => (await agent.queue("progress-gate")) !== undefined);
      await until(async () => (await agent.queue(queue))?.running === 0);
      const gate = agent.serve("progress-gate", () => "");
      expect(await agent.outcomes(queue)).toMatchObject([outcome]);
      await gate.server.stop();
      await until(async () => (await agent.queue("progress-gate")) === undefined);
    },
  );

  test.for([
    ["the agent's own abort", "stop", { abortsAtProgress: true }],
    ["an error of the progress callback", "throw", {}],
  ] as const)("%s stops the program's handler", async ([, progress, more]) => {
    const queue = `ended-${progress}`;
    const { attempts } = agent.serve(queue, (task) => (task.progress(progress), aborted(task)));
    expect(await agent.run({ queue, watches: true, ...more })).toMatchObject({
      progress: [progress],
      code: "",
    });
    await aborted(attempts[0]!);
    expect(await agent.queue(queue)).toMatchObject({ waiting: 0, running: 0 });
  });

  test("a cancellation stops running tasks, removes waiting ones, and lets the handler compensate", async () => {
    const { attempts } = agent.serve("cancelled", aborted, { slots: 1 });
    const undone = agent.serve("undone", () => "");
    await agent.send({ queue: "cancelled", inputs: ["a", "b"], undo: "undone" });
    await until(() => attempts.length === 1);
    await node.client.cancel(agent.address("cancelled"), "cancelled");
    await aborted(attempts[0]!);
    await agent.outcomes("cancelled");
    expect(undone.attempts.map(({ text }) => text).sort()).toEqual(["a", "b"]);
    expect(attempts).toHaveLength(1);
  });

  test("inputs and results of 12 MiB pass", async () => {
    const bytes = 12 * 2 ** 20;
    agent.serve("large", (task) => (task.bytes.every((each) => each === 7) ? task.bytes : ""));
    expect(await agent.run({ queue: "large", bytes })).toMatchObject({ result: bytes });
  });

  test.for([
    ["a name with a space", { queue: "a b" }, "queue's name"],
    ["no attempt", { queue: "invalid", attemptsMax: 0 }, "attempts"],
    ["a negative delay", { queue: "invalid", retryDelayMs: -1 }, "delay"],
    ["an empty key", { queue: "invalid", idempotencyKey: "" }, "key"],
    ["a boolean as its key", { queue: "invalid", idempotencyKey: false }, "key"],
    ["half an emoji in its key", { queue: "invalid", idempotencyKey: "a\ud83d" }, "key"],
    ["an object as its key", { queue: "invalid", idempotencyKey: { order: 7 } }, "key"],
  ] as const)("a task with %s is refused", async ([, order, text]) => {
    const [outcome] = (await node.client.ask(agent.address("invalid"), order)).json<Outcome[]>();
    expect(outcome).toMatchObject({
      code: "INVALID_ARGUMENT",
      error: expect.stringContaining(text),
    });
  });
}
