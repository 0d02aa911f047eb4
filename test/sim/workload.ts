/** Chooses random receivers and plans for the messages of clients. */
import type { SeededRandom } from "../../src/base/random.ts";
import {
  AGENTS,
  DRIFTING,
  EPHEMERAL,
  FOREIGN,
  MISSING,
  REENTRANT,
  TEMPORARY,
  WORK,
  addressOf,
} from "./agents.ts";
import { CANCEL_HEADER, SHIELD_HEADER } from "../../src/actors/message/envelope-codes.ts";
import { WHOLE_REQUEST_BYTES_MAX } from "../../src/actors/message/logged-requests.ts";
import { SERVERS, SPEAKER } from "./outside.ts";
import type { Deed, Op, Plan } from "./plan.ts";
import { ONCE, QUEUES } from "./programs.ts";
import { fork, pick } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";

const DEPTH_MAX = 3;
const FLOOD = 12;
const WALK_STEPS = 40;
const DEEDS: readonly Deed[] = ["trap", "fail", "fuel", "big", "flaky", "flaky"];
const ASK_HEADERS = [undefined, undefined, CANCEL_HEADER, SHIELD_HEADER];

export class Workload {
  private readonly swarm: Swarm;
  private readonly random: SeededRandom;
  private poisonsLeft: number;
  /** Draws the tasks and all that follows them from its own stream, so that they displace no other operation. */
  private ofTasks: Workload | undefined;

  constructor(swarm: Swarm, random: SeededRandom) {
    this.swarm = swarm;
    this.random = random;
    this.poisonsLeft = swarm.faults.has("poison") ? poisonsOf(swarm) : 0;
  }

  receiver(): string {
    const { random, swarm } = this;
    const chance = random.nextFloat();
    const key = random.below(swarm.keys);
    if (swarm.hasNamespaces && chance < 0.3) return addressOf(FOREIGN, key);
    if (chance < 0.55) return addressOf(WORK, key);
    if (chance < 0.57) return addressOf(MISSING, key);
    const others = AGENTS.filter((agent) => agent !== DRIFTING || swarm.drifters);
    return addressOf(pick(random, others), key);
  }

  /** Returns a random plan for a message. `poison` is true if the message crashes the process. */
  plan(receiver: string): { plan: Plan; poison: boolean } {
    const { random } = this;
    if (random.chance(0.01)) return { plan: { ops: [], padding: "x".repeat(3000) }, poison: false };
    if (random.chance(0.01)) {
      const request: Plan = { ops: [], padding: SPEAKER.padEnd(WHOLE_REQUEST_BYTES_MAX) };
      const then: Op[] = [{ op: "reply", bytes: 10 }];
      const to = `caxton/http/${SPEAKER}`;
      return { plan: { ops: [{ op: "ask", to, ms: 5000, plan: request, then }] }, poison: false };
    }
    const canPoison = receiver.startsWith(WORK) || receiver.startsWith(REENTRANT);
    if (random.chance(0.15)) {
      const walk: Op = { op: "walk", steps: WALK_STEPS, keys: this.swarm.keys };
      return { plan: { ops: [walk] }, poison: false };
    }
    if (this.poisonsLeft > 0 && canPoison && random.chance(0.1)) {
      this.poisonsLeft--;
      return { plan: { ops: [...this.ops(receiver, DEPTH_MAX), { op: "crash" }] }, poison: true };
    }
    return { plan: { ops: this.ops(receiver, 0), ...this.bulk() }, poison: false };
  }

  /** Makes some contents large, and a few of them longer than a part. */
  private bulk(): Pick<Plan, "bulk"> {
    const { random } = this;
    if (!this.swarm.hasLarge || !random.chance(0.3)) return {};
    return {
      bulk: random.chance(0.25) ? 120_000 + random.below(400_000) : 1100 + random.below(7000),
    };
  }

  private ops(self: string, depth: number): Op[] {
    const { random } = this;
    const ops: Op[] = [];
    if (self.startsWith(DRIFTING)) ops.push({ op: "drift" });
    const count = depth >= DEPTH_MAX ? random.below(2) : random.below(4);
    for (let i = 0; i < count; i++) ops.push(...this.op(self, depth), ...this.tasks(self, depth));
    if (random.chance(this.swarm.badHandlers)) ops.push({ op: pick(random, DEEDS) });
    if (random.chance(0.6)) ops.push({ op: "reply", bytes: this.bulk().bulk ?? random.below(100) });
    return ops;
  }

  private tasks(self: string, depth: number): Op[] {
    if (!this.swarm.hasTasks) return [];
    const ofTasks = (this.ofTasks ??= new Workload(this.swarm, fork(this.random.seed, "tasks")));
    const { random } = ofTasks;
    if (!random.chance(0.15)) return [];
    const isOnce = random.chance(0.3);
    const task: Op = {
      op: "ask",
      to: `caxton/task/${pick(random, Object.keys(QUEUES))}`,
      ms: pick(random, [200, 5000, 1e9]),
      header: isOnce ? ONCE : undefined,
      watches: random.chance(0.3),
      plan: { ops: [], padding: isOnce ? "once" : "", ...ofTasks.bulk() },
      then: depth >= DEPTH_MAX ? [] : ofTasks.ops(self, depth + 1),
    };
    return [task];
  }

  private op(self: string, depth: number): Op[] {
    const { random } = this;
    const chance = random.nextFloat();
    const leaf = depth >= DEPTH_MAX;
    if (chance < 0.25 && !leaf) {
      const to = this.receiver();
      return [{ op: "send", to, plan: { ops: this.ops(to, depth + 1), ...this.bulk() } }];
    }
    if (chance < 0.45 && !leaf) return [this.ask(self, depth)];
    if (chance < 0.47) {
      const server = pick(random, SERVERS);
      const bytes = random.chance(0.3) ? WHOLE_REQUEST_BYTES_MAX : 0;
      const plan: Plan = { ops: [], padding: server.padEnd(bytes), ...this.bulk() };
      const then = leaf ? [] : this.ops(self, depth + 1);
      return [{ op: "ask", to: `caxton/http/${server}`, ms: pick(random, [50, 5000]), plan, then }];
    }
    if (chance < 0.5 && !leaf) {
      const to = random.chance(0.3) ? self : this.receiver();
      const flood: Op = { op: "send", to, plan: { ops: this.ops(to, DEPTH_MAX) } };
      return Array.from({ length: FLOOD }, () => flood);
    }
    if (chance < 0.6) {
      return [{ op: "put", key: `s${random.below(3)}`, bytes: random.below(1200) }];
    }
    if (chance < 0.65) return [{ op: "delete", key: `s${random.below(3)}` }];
    if (chance < 0.75) {
      const ops = leaf ? [] : this.ops(self, depth + 1);
      const kind = random.chance(0.7) ? "timer" : "replace-timer";
      return [{ op: kind, ms: random.below(300) * (random.chance(0.2) ? 10 : 1), plan: { ops } }];
    }
    if (chance < 0.78) return [{ op: "cancel" }];
    if (chance < 0.79) return [{ op: "wait" }];
    if (chance < 0.82) {
      return [{ op: "end-others", bytes: random.below(100), fails: random.chance(0.3) }];
    }
    if (chance < 0.9) {
      const then = leaf ? [] : this.ops(self, depth + 1);
      return [{ op: "sleep", ms: random.below(200), then }];
    }
    return [{ op: this.swarm.hasEnds && chance > 0.95 ? "destroy" : "log" }];
  }

  private ask(self: string, depth: number): Op {
    const { random } = this;
    // Sends some asks to the actor itself. These asks can't be answered.
    const to = random.chance(0.1) ? self : this.receiver();
    const plan: Plan = { ops: this.asked(self, to, depth), ...this.bulk() };
    const ms = pick(random, [20, 300, 2000]);
    const header = this.swarm.hasCancels ? pick(random, ASK_HEADERS) : undefined;
    return { op: "ask", to, ms, header, plan, then: this.ops(self, depth + 1) };
  }

  private asked(self: string, to: string, depth: number): Op[] {
    const { random } = this;
    if (random.chance(0.15)) {
      // Makes the receiver ask the sender, which is still waiting for the reply.
      return [
        { op: "ask", to: self, ms: 1000, plan: { ops: [] }, then: [{ op: "reply", bytes: 10 }] },
      ];
    }
    return this.ops(to, depth + 1);
  }

  isOrdered(receiver: string): boolean {
    return !receiver.startsWith(EPHEMERAL) && !receiver.startsWith(TEMPORARY);
  }
}

/**
 * Returns the number of poison messages. It is so small that no other message can be blamed for crashesPerMessageMax
 * crashes.
 */
function poisonsOf({ crashesPerMessageMax }: Swarm): number {
  return Math.max(1, crashesPerMessageMax - 1);
}
