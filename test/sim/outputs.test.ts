/**
 * Readers of outputs in virtual time: requests are late and lost, owners change, the log is slow and trimmed, and readers leave and
 * come back on another node. Each must get its actor's outputs once and in order, or learn that the log has lost them.
 */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Following } from "../../src/actors/contract/outputs.ts";
import { FLAG_CLIENT } from "../../src/actors/message/envelope-codes.ts";
import { encodeEnvelope } from "../../src/actors/message/envelope.ts";
import { Deletions } from "../../src/actors/log/tombstones.ts";
import { Outputs } from "../../src/actors/feeds/outputs/outputs.ts";
import { type OutputsQuery, RecentOutputs } from "../../src/actors/feeds/outputs/recent-outputs.ts";
import { asCaxtonError, CaxtonError } from "../../src/base/errors.ts";
import { SeededRandom } from "../../src/base/random.ts";
import { FrameWriter } from "../../src/storage/frame-codec.ts";
import type { Log } from "../../src/storage/index.ts";
import { Timeline } from "./timeline.ts";

const ACTORS = ["default/room/a", "default/room/b", "default/room/c"];
const SEEDS = 40;
const BUSY_MS = 1500;

class World {
  readonly random: SeededRandom;
  readonly timeline: Timeline;
  readonly log: { sequence: number; frame: Buffer }[] = [];
  /** For each actor, the frame of each of its outputs. */
  readonly sent = new Map(ACTORS.map((actor) => [actor, [] as number[]]));
  readonly recent: RecentOutputs;
  readonly nodes: Outputs[];
  firstKept = 1;
  isCalm = false;
  scans = 0;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    const timeline = (this.timeline = new Timeline(this.random));
    const clock = { monotonicMs: () => timeline.nowMs, wallMs: () => timeline.wallMs };
    const scheduler = {
      soon: (run: () => void) => timeline.after(0, run),
      after: timeline.after.bind(timeline),
    };
    this.recent = new RecentOutputs({ clock, scheduler, newestFrame: () => this.log.length });
    this.recent.opened(0);
    const query = async <T>(asked: unknown): Promise<T> => {
      await this.travel();
      const answer = await this.recent.answer(asked as OutputsQuery);
      await this.travel();
      return answer as T;
    };
    const log = { scan: (_: number, from: number) => this.scan(from) } as unknown as Log;
    const tombstones = { read: () => Promise.resolve(new Deletions()) };
    const ports = { clock, scheduler, log, tombstones, recent: this.recent, key: "k" };
    this.nodes = [1, 2].map(() => new Outputs({ ...ports, partitions: { of: () => 0, query } }));
    this.commit();
  }

  pause(msMax: number): Promise<void> {
    return new Promise((resolve) => this.timeline.after(this.random.below(msMax), resolve));
  }

  async travel(): Promise<void> {
    await this.pause(this.random.chance(0.05) ? 300 : 4);
    if (!this.isCalm && this.random.chance(0.03)) throw new CaxtonError("PARTITION_UNAVAILABLE");
  }

  async *scan(from: number) {
    this.scans++;
    for (const record of this.log.slice(from - 1)) {
      if (this.random.chance(0.1)) await this.travel();
      if (record.sequence >= this.firstKept) yield record;
    }
  }

  commit(): void {
    const { random } = this;
    const frameNo = this.log.length + 1;
    const bytes = random.chance(0.05) ? 200_000 : 10;
    const writer = new FrameWriter(4 * bytes + 4096);
    for (let count = random.below(4); count > 0; count--) {
      const sender = ACTORS[random.below(ACTORS.length)]!;
      // A client can't reach sockets by taking their address as its name.
      const inReplyTo = random.chance(0.1) ? "an ask" : undefined;
      const id = inReplyTo ?? String(this.sent.get(sender)!.push(frameNo) - 1);
      const fields = { id, sender, receiver: "socket:*", inReplyTo, flags: FLAG_CLIENT };
      const envelope = encodeEnvelope({ ...fields, content: Buffer.alloc(bytes) });
      writer.systemSend(1, envelope, 0, envelope.length);
    }
    const times = { timeMs: 1, elapsedMs: 1, wallMs: 1 };
    const fixed = { flags: 0, partition: 0, epoch: 1, incarnation: 1, previousCrc: 0, ...times };
    const frame = Buffer.from(writer.seal({ ...fixed, frameNo, checkpointFrameNo: 0 }).frame);
    this.log.push({ sequence: frameNo, frame });
    this.recent.committed([
      { partition: 0, frameNo, frame, expectedSequence: null, hasEvents: false },
    ]);
  }

  async write(): Promise<void> {
    const { random } = this;
    while (this.timeline.nowMs < BUSY_MS) {
      await this.pause(10);
      if (random.chance(0.02)) this.recent.lost([0]);
      else if (this.recent.holders(0, 0) === undefined) this.recent.opened(0);
      if (random.chance(0.01)) this.firstKept = Math.max(this.firstKept, this.log.length - 40);
      this.commit();
    }
    this.recent.opened(0);
    this.isCalm = true;
  }

  /** Follows an actor, with breaks. Resolves with false if the log has lost its outputs. */
  async read(): Promise<boolean> {
    const { random } = this;
    const actor = ACTORS[random.below(ACTORS.length)]!;
    const sent = this.sent.get(actor)!;
    const node = () => this.nodes[random.below(this.nodes.length)]!;
    await this.pause(BUSY_MS);
    let position: string | undefined;
    while (position === undefined)
      position = await node()
        .position(actor)
        .catch(() => undefined);
    const owed = sent.length;
    const got: number[] = [];
    let failure: CaxtonError | undefined;
    for (let isLast = false; !isLast && failure === undefined;) {
      isLast = this.isCalm;
      const following: Following = node().follow(actor, position, {
        deliver: (output) => {
          got.push(Number(output.message.id));
          if (!isLast && random.chance(0.03)) following.leave();
        },
        failed: (error) => (failure = asCaxtonError(error)),
      });
      await (isLast ? following.sync() : this.pause(400));
      following.leave();
      position = following.position;
      await this.pause(random.chance(0.2) ? 600 : 1);
    }
    const first = got[0] ?? owed;
    expect(first).toBeLessThanOrEqual(owed);
    expect(got).toEqual(got.map((_, i) => first + i));
    if (failure === undefined) expect(first + got.length).toBe(sent.length);
    else {
      expect(failure.code).toBe("RESUME_TOKEN_EXPIRED");
      expect(Math.floor(Number.parseInt(position, 36) / 2 ** 21)).toBeLessThan(this.firstKept);
    }
    return failure === undefined;
  }
}

test("readers get each output once and in order, or learn that the log has lost it", async () => {
  const ends: boolean[] = [];
  let scans = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed);
    const state = { isDone: false };
    const readers = Promise.all(Array.from({ length: 8 }, () => world.read()));
    const all = Promise.all([readers, world.write()]).finally(() => (state.isDone = true));
    all.catch(() => undefined);
    while (!state.isDone) {
      world.timeline.step();
      await setImmediate();
      expect(world.timeline.nowMs < 60_000, `seed ${seed} ends`).toBe(true);
    }
    ends.push(...(await all)[0]);
    scans += world.scans;
  }
  expect(new Set(ends)).toEqual(new Set([true, false]));
  expect(scans).toBeGreaterThan(SEEDS);
});
