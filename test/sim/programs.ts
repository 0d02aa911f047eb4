/**
 * Programs that serve two queues by the rules of task.proto, through the real dispatchers of any node. Their streams break, and they are killed.
 *
 * 1. Each attempt at a task runs at most once, has the whole input, and follows a failure or a kill of the attempt before.
 * 2. No attempt follows the one whose result is accepted, so at most one result of a task is accepted.
 * 3. No more open tasks of the limited queue run than its limit.
 */
import type {
  AttemptEnd,
  OfferedTask,
  ProgramEvents,
  ProgramSession,
} from "../../src/actors/contract/index.ts";
import { hasCode } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { parseLease } from "../../src/control/tasks/lease.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import { contentOf, type Plan } from "./plan.ts";
import type { SimNode } from "./sim-node.ts";
import { pick, type Swarm } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";

/** The queues and their limits. */
export const QUEUES = { free: 0, limited: 2 };
/** Header of a task that may have one attempt. */
export const ONCE = "caxton-attempts-max\u00001";

const LEASE_MS = 30_000;
const LOOK_MS = 100;
const HEARTBEAT_LOOKS = 10;
/** Time without a response after which a program calls another node. */
const SILENCE_MS = 3000;

export interface ProgramsPorts {
  readonly swarm: Swarm;
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  readonly random: SeededRandom;
  readonly namespaces: readonly string[];
  /** Returns a node that takes calls. */
  entrance(): SimNode | undefined;
  /** Whether the durable log has an open ask with this number. */
  isOpen(partition: number, ask: number): boolean;
  hasLostTail(): boolean;
}

interface Attempt {
  readonly task: OfferedTask;
  readonly queue: string;
  readonly startedMs: number;
  end: AttemptEnd | undefined;
  isWritten: boolean;
  isKilled: boolean;
}

export class Programs {
  readonly ports: ProgramsPorts;
  readonly #programs: Program[] = [];
  /** By idempotency key. */
  readonly #attempts = new Map<string, Attempt[]>();
  readonly #running = new Set<Attempt>();
  /** Idempotency keys of the tasks whose result is accepted. */
  readonly #accepted = new Set<string>();
  #names = 0;

  constructor(ports: ProgramsPorts) {
    this.ports = ports;
  }

  start(): void {
    for (const namespace of this.ports.namespaces) {
      for (const [name, limit] of Object.entries(QUEUES))
        for (let i = 0; i < 2; i++) this.#add(`${namespace}/${name}`, limit);
    }
  }

  #add(queue: string, limit: number): void {
    this.#programs.push(new Program(this, `p${this.#names++}`, queue, limit));
  }

  disturb(): void {
    const { random, coverage } = this.ports;
    const [program] = this.#programs.splice(random.below(this.#programs.length), 1);
    if (random.chance(0.7)) {
      program!.breakStream();
      this.#programs.push(program!);
      return;
    }
    if (program!.kill() > 0) coverage.hit("program killed with tasks");
    this.#add(program!.queue, program!.limit);
  }

  began(attempt: Attempt, limit: number): void {
    const { coverage, timeline, swarm } = this.ports;
    const { idempotencyKey: key, attempt: number, content } = attempt.task;
    const text = Buffer.from(content).toString();
    const plan = JSON.parse(text.split("\n", 1)[0]!) as Plan;
    promise(text === contentOf(plan), () => `the input of ${key} is not whole`);
    const earlier = this.#attempts.getOrInsert(key, []);
    const last = earlier.at(-1);
    earlier.push(attempt);
    this.#running.add(attempt);
    coverage.hit(number === 1 ? "task started" : "task retried");
    if (this.ports.hasLostTail()) return;
    promise(!this.#accepted.has(key), () => `${key} runs again after its result was accepted`);
    promise(number === 1 || plan.padding !== "once", () => `${key} may run once, and was retried`);
    if (last !== undefined) {
      promise(number > last.task.attempt, () => `attempt ${number} at ${key} has run twice`);
      const mayBeLost = last.isKilled || timeline.nowMs - last.startedMs > 5000;
      const hasFailed = last.end !== undefined && last.end.kind === "failed";
      promise(mayBeLost || hasFailed, () => `${key} was repeated without a reason`);
    }
    const open = [...this.#running].filter(({ queue, task }) => {
      const { partition, ask } = parseLease(task.lease, swarm.partitions);
      return queue === attempt.queue && this.ports.isOpen(partition, ask);
    });
    promise(limit === 0 || open.length <= limit, () => `${open.length} limited tasks run`);
    if (open.length === limit) coverage.hit("queue at its limit");
  }

  ended(attempt: Attempt): void {
    this.#running.delete(attempt);
  }

  accepted(attempt: Attempt): void {
    if (attempt.end?.kind !== "succeeded" || this.ports.hasLostTail()) return;
    const key = attempt.task.idempotencyKey;
    this.#accepted.add(key);
    // The answer may reach its program after another program has begun the task again.
    const isLast = this.#attempts.get(key)!.at(-1) === attempt;
    promise(isLast, () => `a result of ${key} was accepted, but a later attempt has begun`);
  }
}

/** One stream. Each direction keeps its order, and loses what is in flight when the stream breaks. */
class Stream {
  readonly node: SimNode;
  session: ProgramSession | undefined;
  isBroken = false;
  heardMs: number;
  readonly #timeline: Timeline;
  readonly #arrivalMs = { node: 0, program: 0 };

  constructor(node: SimNode, timeline: Timeline) {
    this.node = node;
    this.#timeline = timeline;
    this.heardMs = timeline.nowMs;
  }

  send(to: "node" | "program", action: () => void): void {
    const { nowMs } = this.#timeline;
    const atMs = (this.#arrivalMs[to] = Math.max(nowMs + 2, this.#arrivalMs[to] + 0.001));
    const arrive = (): void => {
      if (!this.isBroken) action();
    };
    this.#timeline.after(atMs - nowMs, () => (to === "node" ? this.node.run(arrive) : arrive()));
  }
}

class Program {
  readonly queue: string;
  readonly limit: number;
  readonly #all: Programs;
  readonly #name: string;
  readonly #attempts = new Map<string, Attempt>();
  #stream: Stream | undefined;
  #streams = 0;
  #looks = 0;
  #isKilled = false;

  constructor(all: Programs, name: string, queue: string, limit: number) {
    this.#all = all;
    this.#name = name;
    this.queue = queue;
    this.limit = limit;
    this.#look();
  }

  /** Returns the number of attempts that are lost. */
  kill(): number {
    this.#isKilled = true;
    this.breakStream();
    for (const attempt of this.#attempts.values()) {
      attempt.isKilled = true;
      this.#all.ended(attempt);
    }
    return this.#attempts.size;
  }

  breakStream(): void {
    const stream = this.#stream;
    if (stream === undefined) return;
    this.#stream = undefined;
    stream.isBroken = true;
    // The node may notice it only after the program has opened its next stream.
    const noticeMs = pick(this.#all.ports.random, [1, 1, 500]);
    stream.node.after(noticeMs, () => stream.session?.close("broken"));
  }

  #look(): void {
    if (this.#isKilled) return;
    const { timeline } = this.#all.ports;
    const stream = this.#stream;
    const isSilent = timeline.nowMs - (stream?.heardMs ?? 0) > SILENCE_MS;
    if (stream !== undefined && (!stream.node.alive || isSilent)) this.breakStream();
    if (this.#stream === undefined) this.#connect();
    else if (++this.#looks % HEARTBEAT_LOOKS === 0) this.#heartbeat(this.#stream);
    timeline.after(LOOK_MS, () => this.#look());
  }

  #connect(): void {
    const { ports } = this.#all;
    const node = ports.entrance();
    if (node === undefined) return;
    const stream = (this.#stream = new Stream(node, ports.timeline));
    const { queue, limit: queueSlots } = this;
    const slots = { slots: 3, queueSlots, leaseMs: LEASE_MS, hasDefaultLease: true };
    const offer = { queue, program: this.#name, stream: ++this.#streams, ...slots };
    stream.send("node", () => {
      try {
        stream.session = node.queues.serve(offer, this.#eventsOf(stream));
      } catch (error) {
        if (!hasCode(error, "NOT_READY")) throw error;
        stream.heardMs = -Infinity;
      }
    });
    if (this.#attempts.size > 0) ports.coverage.hit("program reconnected with tasks");
    for (const attempt of this.#attempts.values()) attempt.isWritten = false;
    this.#heartbeat(stream);
    for (const attempt of this.#attempts.values()) this.#write(attempt);
  }

  #heartbeat(stream: Stream): void {
    const held = [...this.#attempts].filter(([, each]) => !each.isWritten).map(([lease]) => lease);
    stream.send("node", () => {
      stream.session?.heard(held, false);
      if (stream.session === undefined) return;
      stream.send("program", () => (stream.heardMs = this.#all.ports.timeline.nowMs));
    });
  }

  #eventsOf(stream: Stream): ProgramEvents {
    const { coverage } = this.#all.ports;
    const answered = (lease: string, answer: string): void => {
      const attempt = this.#attempts.get(lease);
      if (attempt === undefined || answer === "renewed") return;
      if (answer === "stop") coverage.hit("program told to stop a task");
      else this.#attempts.delete(lease);
      if (answer === "accepted") this.#all.accepted(attempt);
    };
    const send = (action: () => void): void => {
      if (stream.node.alive) stream.send("program", action);
    };
    return {
      isBehind: false,
      unsent: [],
      withdraw: () => false,
      spaceFreed: () => undefined,
      task: (task) => send(() => this.#run(task)),
      answered: (lease, answer) => send(() => answered(lease, answer)),
    };
  }

  #run(task: OfferedTask): void {
    const { random, timeline, swarm } = this.#all.ports;
    const facts = { task, queue: this.queue, startedMs: timeline.nowMs };
    const attempt: Attempt = { ...facts, end: undefined, isWritten: false, isKilled: false };
    this.#attempts.set(task.lease, attempt);
    this.#all.began(attempt, this.limit);
    const text = (bytes: number) => ({
      contentType: "text/plain",
      content: Buffer.alloc(bytes, "r"),
    });
    const stream = this.#stream!;
    if (random.chance(0.5))
      stream.send("node", () => stream.session!.progress(task.lease, text(5)));
    timeline.after(random.below(400), () => {
      if (this.#isKilled) return;
      const bytes = swarm.hasLarge && random.chance(0.2) ? 300_000 : random.below(50);
      const kind = random.chance(0.75)
        ? "succeeded"
        : pick(random, ["failed", "rejected"] as const);
      attempt.end = kind === "succeeded" ? { kind, ...text(bytes) } : { kind, error: "told to" };
      this.#all.ended(attempt);
      this.#write(attempt);
    });
  }

  #write(attempt: Attempt): void {
    const [stream, { end, task }] = [this.#stream, attempt];
    if (stream === undefined || end === undefined) return;
    attempt.isWritten = true;
    stream.send("node", () => stream.session?.finish(task.lease, end));
  }
}
