/**
 * Kills a real server again and again under load, and checks the result. Every acknowledged request must have taken
 * effect once and in order.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ActorStatus } from "../../src/gen/caxton/v1/actor.ts";
import { ensureError } from "../../src/base/errors.ts";
import { SeededRandom } from "../../src/base/random.ts";
import { withTimeout } from "../../src/base/with-timeout.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, Wire } from "../support/wire.ts";
import { ClientStream, isLoss } from "./client-stream.ts";
import { COURIER } from "./courier.ts";
import { Deploys } from "./deploys.ts";
import { type Balance, balanceOf } from "./ledger.ts";
import { RELEASE_POINTS, type ReleasePoint, type ReleaseReport, Releases } from "./releases.ts";
import { type Interrupted, Shop } from "./shop.ts";

/** Fault points that exist with every storage engine. */
const COMMON_POINTS = [
  "any moment",
  "deploy.after-version",
  "deploy.after-record",
  "upgrade.after-import",
  "blob.before-store",
  "blob.after-store",
  "log.before-trim",
  "blob.before-delete",
  "blob.after-delete",
] as const;
const RELEASES = Object.keys(RELEASE_POINTS) as ReleasePoint[];

/**
 * Points at which the server is killed: at any moment, at one of its fault points, or together with its nats-server.
 */
export const POINTS = {
  embedded: [
    ...COMMON_POINTS,
    ...RELEASES,
    "log.before-append",
    "log.after-append-before-ack",
    "records.before-put",
    "records.after-put",
  ],
  jetstream: [...COMMON_POINTS, ...RELEASES, "after its nats-server", "with its nats-server"],
} as const;
export type Engine = keyof typeof POINTS;
export type Point = (typeof POINTS)[Engine][number];

const COMMIT_POINTS: ReadonlySet<Point> = new Set([
  "log.before-append",
  "log.after-append-before-ack",
]);
const MOMENTS: ReadonlySet<Point> = new Set([
  "any moment",
  "after its nats-server",
  "with its nats-server",
]);
/** Longest delays of kills after the server has acknowledged a step of a release. */
const RELEASE_DELAYS_MS: Partial<Record<Point, number>> = {
  "while actors are upgraded": 300,
  "any moment of a release": 3000,
};
/** Fault points that the server passes without a request. */
const SNAPSHOT_POINTS: ReadonlySet<Point> = new Set([
  "blob.before-store",
  "blob.after-store",
  "log.before-trim",
  "blob.before-delete",
  "blob.after-delete",
]);

/** Kills that each round contains in addition to one kill at each point. */
const MORE_PER_ROUND: readonly Point[] = ["any moment", "any moment", "any moment"];
const KILLS_PER_DIRECTORY = 20;
const STREAMS = 24;
const ACTORS = 12;
const SINKS = 5;
const SETS = [
  "workers.count=2",
  "partitions.count=4",
  "storage.sizeBytesMax=4294967296",
  "log.level=warn",
  // Prevents messages from becoming dead letters because of the many crashes in this test.
  "limits.crashesPerMessageMax=100",
  // Makes the server write checkpoints all the time, and passivate and restore actors often.
  "snapshots.turnsMax=100",
  "snapshots.intervalMs=100",
  "retention.logMs=0",
  "limits.liveActorsMax=8",
  // Makes each checkpoint put the passivated actors to sleep.
  "limits.awakeActorBytesMax=0",
];
/** With the settings above, the large diary would be stored and loaded so often that other requests time out. */
const RELEASE_SETS = [
  "snapshots.turnsMax=1000",
  "snapshots.intervalMs=1000",
  "limits.liveActorsMax=48",
];
/** Number of answers between the start of the server and the kill or the deployment. */
const ANSWERS_MIN = 20;
const ANSWERS_SPAN = 200;
/** Maximum delay of a kill at any moment after an answer. */
const DELAY_MS = 20;
const NATS_DELAY_MS = 1500;
const EARLY_TRIES_MAX = 10;
/** Number of commits between the start of the server and the kill. */
const COMMITS_MIN = 20;
const COMMITS_SPAN = 60;
/**
 * Number of checkpoints of all partitions between the start of the server and the kill. The first checkpoints are
 * written before any request.
 */
const CHECKPOINTS_MIN = 12;
const CHECKPOINTS_SPAN = 24;
/** Maximum number of actors that are upgraded to another version between the start of the server and the kill. */
const UPGRADES_SPAN = 6;
/** One of this many streams sends through a courier, which awaits replies. */
const COURIER_EVERY = 3;
/** Number of blobs that a checkpoint stores: the images, and the rest of the state. */
const BLOBS_PER_CHECKPOINT = 2;
/**
 * Maximum number of deployments until the kill. Each deployment writes two records and passes its own fault points
 * once.
 */
const DEPLOYS_SPAN = 2;
/** Two of them are those of the audit log. */
const RECORDS_PER_DEPLOY = 4;
/** Time after which a server that still runs has missed its point. */
const KILL_MS_MAX = 120_000;
/** After repeated kills, hundreds of suspected messages run one at a time, each with a commit of its own. */
const REQUEST_MS_MAX = 90_000;
const LOOK_MS = 20;
const QUIET_LOOKS = 100;
/** Number of lines of the server's log that a failure shows. */
const LOG_LINES = 30;

export interface Kill {
  readonly point: Point;
  /** Number of requests without an answer when the server was killed. */
  readonly inFlight: number;
  /** Number of requests since the previous kill that were answered, sent again, and recognised as repeats. */
  readonly answered: number;
  readonly resent: number;
  readonly duplicates: number;
}

export interface Report extends Balance {
  readonly kills: readonly Kill[];
  /** Number of requests with different ids. */
  readonly requests: number;
  readonly answered: number;
  readonly resent: number;
  readonly duplicates: number;
  readonly deadLetters: number;
  /** Number of handlers that were in the middle of an `await` when the server started after a kill. */
  readonly awaits: number;
  /** Number of kills of nats-servers, which are not in `kills`. */
  readonly natsKills: number;
  readonly deploys: number;
  readonly deploysLost: number;
  /** Orders at a shop outside, see shop.ts. */
  readonly orders: number;
  readonly interrupted: Interrupted;
  readonly orderFaults: readonly string[];
  /** Upgrades without hooks, rollbacks, rollouts and flags, see releases.ts. */
  readonly releases: ReleaseReport;
}

export interface CampaignOptions {
  readonly storage: Engine;
  readonly kills: number;
  readonly seed: number;
  /** Kills only at the points that match. */
  readonly at?: RegExp;
  readonly killed: (kill: Kill, number: number) => void;
}

export async function runCampaign({
  storage,
  kills,
  seed,
  at = /./,
  killed,
}: CampaignOptions): Promise<Report> {
  const random = new SeededRandom(seed);
  const plan = planOf(storage, kills, at, random);
  const reports: Report[] = [];
  const done: Kill[] = [];
  // Changes the data directory after some kills. Otherwise the log would grow, and each start would be slower.
  for (let from = 0; from < kills; from += KILLS_PER_DIRECTORY) {
    const campaign = new Campaign(storage, random, (kill) => killed(kill, done.push(kill)));
    reports.push(await campaign.run(plan.slice(from, from + KILLS_PER_DIRECTORY)));
  }
  return reports.reduce(sumOf);
}

/**
 * Returns the points of all kills. Each round contains every point, in a random order that the seed determines. An
 * incomplete round contains the points that other engines lack, and as many of the others as there is room for. Those of
 * releases come last, because they take longest.
 */
function planOf(storage: Engine, kills: number, at: RegExp, random: SeededRandom): Point[] {
  const common: readonly Point[] = COMMON_POINTS;
  const own = POINTS[storage].filter((point) => !common.includes(point) && !isOfRelease(point));
  const plan: Point[] = [];
  while (plan.length < kills) {
    const all = [
      ...own,
      ...shuffled(common, random),
      ...shuffled(RELEASES, random),
      ...MORE_PER_ROUND,
    ];
    const round = all.filter((point) => at.test(point));
    if (round.length === 0) throw new Error(`No point matches ${at}.`);
    plan.push(...shuffled(round.slice(0, kills - plan.length), random));
  }
  return plan;
}

function isOfRelease(point: Point): point is ReleasePoint {
  return point in RELEASE_POINTS;
}

function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(random.below(rest.length), 1));
}

function sumOf(a: Report, b: Report): Report {
  return {
    kills: [...a.kills, ...b.kills],
    requests: a.requests + b.requests,
    answered: a.answered + b.answered,
    resent: a.resent + b.resent,
    duplicates: a.duplicates + b.duplicates,
    lost: a.lost + b.lost,
    doubled: a.doubled + b.doubled,
    strays: a.strays + b.strays,
    missing: [...a.missing, ...b.missing],
    deadLetters: a.deadLetters + b.deadLetters,
    awaits: a.awaits + b.awaits,
    natsKills: a.natsKills + b.natsKills,
    deploys: a.deploys + b.deploys,
    deploysLost: a.deploysLost + b.deploysLost,
    orders: a.orders + b.orders,
    interrupted: {
      calls: a.interrupted.calls + b.interrupted.calls,
      streams: a.interrupted.streams + b.interrupted.streams,
      waits: a.interrupted.waits + b.interrupted.waits,
    },
    orderFaults: [...a.orderFaults, ...b.orderFaults],
    releases: {
      steps: a.releases.steps + b.releases.steps,
      upgrades: a.releases.upgrades + b.releases.upgrades,
      faults: [...a.releases.faults, ...b.releases.faults],
    },
  };
}

/** Makes the kills of one data directory. */
class Campaign {
  readonly #directory = mkdtempSync(join(tmpdir(), "caxton-crash-"));
  readonly #storage: Engine;
  readonly #random: SeededRandom;
  readonly #killed: (kill: Kill) => void;
  readonly #deploys = new Deploys();
  readonly #shop = new Shop();
  readonly #releases = new Releases();
  #awaits = 0;
  #natsKills = 0;
  readonly #streams = Array.from({ length: STREAMS }, (_, i) => {
    const key = `actor-${i % ACTORS}`;
    const receiver = `default/sequence/${key}`;
    const sink = `default/sequence/sink-${(i % ACTORS) % SINKS}`;
    const via = i % COURIER_EVERY === 0 ? `default/${COURIER}/${key}` : receiver;
    return new ClientStream(`stream-${i}`, receiver, sink, via);
  });

  constructor(storage: Engine, random: SeededRandom, killed: (kill: Kill) => void) {
    this.#storage = storage;
    this.#random = random;
    this.#killed = killed;
  }

  async run(plan: readonly Point[]): Promise<Report> {
    try {
      const kills: Kill[] = [];
      await this.#shop.open();
      await this.#withServer(NO_FAULT, async (_server, wire) => {
        await wire.deploy(manifest("sequence"), fixtureModule("sequence"));
        await this.#deploys.deploy(wire);
        await this.#shop.deploy(wire);
        if (plan.some(isOfRelease)) await this.#releases.deploy(wire);
      });
      for (const point of plan) {
        const kill = await this.#killAt(point);
        kills.push(kill);
        this.#killed(kill);
      }
      return await this.#withServer(
        NO_FAULT,
        async (server, wire) => {
          return { kills, ...(await this.#audit(server, wire)) };
        },
        plan.some(isOfRelease) ? RELEASE_SETS : [],
      );
    } finally {
      this.#shop.close();
      rmSync(this.#directory, { recursive: true, force: true });
    }
  }

  async #killAt(point: Point): Promise<Kill> {
    const before = this.#totals();
    return this.#withServer(
      () => this.#faultOf(point),
      async (server, wire) => {
        await unlessLost(this.#deploys.check(wire));
        const triggerAt = ANSWERS_MIN + this.#random.below(ANSWERS_SPAN);
        const receipt = Promise.withResolvers<undefined>();
        let answers = 0;
        let deploying: Promise<void> | undefined;
        // A release takes long on a busy machine, and requests that queue at a courier would time out meanwhile.
        const streams = this.#streams.filter(
          (_, i) => !isOfRelease(point) || i % COURIER_EVERY !== 0,
        );
        const running = streams.map((stream) =>
          stream.run(
            wire,
            () => true,
            () => {
              if (++answers !== triggerAt) return;
              // Otherwise many of these kills would come before an actor reads the receipt of its order.
              const ready = receipt.promise;
              if (MOMENTS.has(point)) void ready.then(() => this.#killSoon(server, point));
              else if (isOfRelease(point))
                deploying = ready.then(() => this.#releaseUntilDead(server, wire, point));
              else if (!COMMIT_POINTS.has(point) && !SNAPSHOT_POINTS.has(point))
                deploying = ready.then(() => this.#deployUntilDead(wire));
              // Ends the streams, after which the failure is thrown.
              deploying?.catch(() => server.kill("SIGKILL"));
            },
          ),
        );
        const passedOn = (): void => receipt.resolve(undefined);
        const buying = this.#shop.run(wire, server.restPort, () => true, passedOn);
        const killed = Promise.all([...running, buying])
          .then(() => deploying)
          .then(() => server.ended);
        if ((await withTimeout(KILL_MS_MAX, killed)) === undefined) {
          throw new Error(`The server was not killed at "${point}", after ${answers} answers.`);
        }
        const after = this.#totals();
        return {
          point,
          inFlight: streams.reduce((sum, stream) => sum + stream.inFlight, 0),
          answered: after.answered - before.answered,
          resent: after.resent - before.resent,
          duplicates: after.duplicates - before.duplicates,
        };
      },
      isOfRelease(point) ? RELEASE_SETS : [],
    );
  }

  async #killSoon(server: ServerProcess, point: Point): Promise<void> {
    await sleep(this.#random.below(DELAY_MS));
    if (point !== "any moment") this.#killNatsServer();
    // After this delay, the nats-server may run again or not.
    if (point === "after its nats-server") await sleep(this.#random.below(NATS_DELAY_MS));
    await server.kill("SIGKILL");
  }

  #killNatsServer(): void {
    process.kill(Number(readFileSync(join(this.#directory, "nats/nats-server.pid"))), "SIGKILL");
    this.#natsKills++;
  }

  #faultOf(point: Point): Record<string, string> {
    if (MOMENTS.has(point) || point in RELEASE_DELAYS_MS) return {};
    return { CAXTON_FAULT_POINT: `${point}:${this.#passages(point)}` };
  }

  /** Returns the number of times that the server passes the point. The server is killed at the last of these times. */
  #passages(point: Point): number {
    const one = (span: number): number => 1 + this.#random.below(span);
    if (COMMIT_POINTS.has(point)) return COMMITS_MIN + this.#random.below(COMMITS_SPAN);
    if (SNAPSHOT_POINTS.has(point)) {
      const passages = CHECKPOINTS_MIN + this.#random.below(CHECKPOINTS_SPAN);
      return passages * (point.endsWith("-store") ? BLOBS_PER_CHECKPOINT : 1);
    }
    if (point === "upgrade.after-import") return one(UPGRADES_SPAN);
    return one(DEPLOYS_SPAN * (point.startsWith("records.") ? RECORDS_PER_DEPLOY : 1));
  }

  async #deployUntilDead(wire: Wire): Promise<void> {
    try {
      for (;;) await this.#deploys.deploy(wire);
    } catch (error) {
      if (!isLoss(error)) throw error;
    }
  }

  #releaseUntilDead(server: ServerProcess, wire: Wire, point: ReleasePoint): Promise<void> {
    const changes = RELEASE_POINTS[point];
    const delayMs = RELEASE_DELAYS_MS[point];
    const next = () => changes[this.#random.below(changes.length)];
    return this.#releases.run(wire, next, () => {
      if (delayMs === undefined) return;
      void sleep(this.#random.below(delayMs)).then(() => server.kill("SIGKILL"));
    });
  }

  /** Waits until all requests are answered and handled. Then compares the requests with the state of the actors. */
  async #audit(server: ServerProcess, wire: Wire): Promise<Omit<Report, "kills">> {
    await this.#deploys.check(wire);
    const nothingNew = (): boolean => false;
    const running = this.#streams.map((stream) => stream.run(wire, nothingNew, () => undefined));
    await Promise.all([
      ...running,
      this.#shop.run(wire, server.restPort, nothingNew, () => undefined),
    ]);
    if ((await withTimeout(KILL_MS_MAX, this.#releases.finish(wire))) === undefined) {
      throw new Error("The last release has not ended.");
    }
    const balance = await this.#settled(wire);
    const requests = this.#streams.reduce((sum, stream) => sum + stream.sent, 0);
    const { deadLetters } = await facts(wire);
    const { acknowledged: deploys, lost: deploysLost } = this.#deploys;
    const awaits = this.#awaits;
    const natsKills = this.#natsKills;
    return {
      ...balance,
      natsKills,
      requests,
      ...this.#totals(),
      deadLetters,
      awaits,
      deploys,
      deploysLost,
      orders: this.#shop.answered,
      interrupted: this.#shop.interrupted,
      orderFaults: this.#shop.faults,
      releases: this.#releases.report,
    };
  }

  /** Waits until no message is missing, or until nothing changes any more. */
  async #settled(wire: Wire): Promise<Balance> {
    let turns = -1;
    for (let quiet = 0; ;) {
      const balance = await balanceOf(wire, this.#streams);
      const now = await facts(wire);
      quiet = now.turns === turns && now.pending === 0 ? quiet + 1 : 0;
      turns = now.turns;
      if ((balance.lost === 0 && now.pending === 0) || quiet > QUIET_LOOKS) return balance;
      await sleep(LOOK_MS);
    }
  }

  #totals(): { answered: number; resent: number; duplicates: number } {
    const sum = (of: (stream: ClientStream) => number): number =>
      this.#streams.reduce((total, stream) => total + of(stream), 0);
    return {
      answered: sum((stream) => stream.answered),
      resent: sum((stream) => stream.resent),
      duplicates: sum((stream) => stream.duplicates),
    };
  }

  /**
   * Starts the server. A slow server may pass its fault point, and be killed, before it is ready. Such a kill does not
   * test any requests, so the server is started again.
   */
  async #start(
    sets: readonly string[],
    faultOf: () => Readonly<Record<string, string>>,
  ): Promise<ServerProcess> {
    for (let tries = 1; ; tries++) {
      try {
        return await startServerProcess({ directory: this.#directory, sets, env: faultOf() });
      } catch (error) {
        const isEarly = ensureError(error).message.includes("signal SIGKILL) before it was ready");
        if (!isEarly || tries === EARLY_TRIES_MAX) throw error;
      }
    }
  }

  async #withServer<T>(
    faultOf: () => Readonly<Record<string, string>>,
    run: (server: ServerProcess, wire: Wire) => Promise<T>,
    moreSets: readonly string[] = [],
  ): Promise<T> {
    const sets = [...SETS, ...moreSets, ...this.#shop.sets, `storage.engine=${this.#storage}`];
    const server = await this.#start(sets, faultOf);
    const wire = new Wire(server.endpoint, {}, REQUEST_MS_MAX);
    try {
      // The server may already be killed, because recovery passes some of the fault points.
      this.#awaits += (await unlessLost(openHandlers(wire))) ?? 0;
      const result = await run(server, wire);
      // No request may have noticed it.
      if (server.log().some(({ msg }) => msg === "worker failed"))
        throw new Error("A worker failed.");
      return result;
    } catch (error) {
      console.error(`The server's log:\n${server.lines.slice(-LOG_LINES).join("\n")}`);
      throw error;
    } finally {
      wire.close();
      await server.dispose();
    }
  }
}

const NO_FAULT = (): Readonly<Record<string, string>> => ({});

async function facts(wire: Wire): Promise<{ turns: number; pending: number; deadLetters: number }> {
  const { status } = await wire.call(wire.node.getStatus.bind(wire.node), {});
  const sums = { turns: 0, pending: 0, deadLetters: 0 };
  for (const partition of status!.partitions) {
    sums.turns += partition.turns;
    sums.pending += partition.pendingMessages;
    sums.deadLetters += partition.deadLetters;
  }
  return sums;
}

/** Resolves with undefined if the server was killed before it answered. */
async function unlessLost<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (isLoss(error)) return undefined;
    throw error;
  }
}

async function openHandlers(wire: Wire): Promise<number> {
  const filter = { namespace: "", agent: COURIER, status: ActorStatus.OPEN };
  const request = { ...filter, pageSize: 1000, pageToken: "" };
  const { actors } = await wire.call(wire.actors.listActors.bind(wire.actors), request);
  return actors.length;
}
