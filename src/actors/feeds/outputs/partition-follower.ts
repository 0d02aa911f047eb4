/**
 * Fetches one partition's WebSocket messages and response parts (outputs) for all readers on this node, by long-polling its owner.
 *
 * Each reader is in one group:
 * - `live` gets outputs directly from the owner's answers to the long polls.
 * - `behind` needs outputs that the owner no longer buffers, or a large one, and waits for a scan of the log.
 * - A scan's group gets all readers that are behind when it starts, so the clients of a crashed node share one scan. Afterwards they are live.
 */
import { asBuffer } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
import { asCaxtonError, CaxtonError, ensureError, ERRORS } from "../../../base/errors.ts";
import { pause, type Scheduler } from "../../../base/scheduler.ts";
import type { Log } from "../../../storage/index.ts";
import type { TombstoneStore } from "../../log/tombstones.ts";
import { scanInTimeOrder } from "../../log/log-scan.ts";
import type { LogGap } from "../../log/read-log.ts";
import { readWhole } from "../../log/read-parts.ts";
import { isStub } from "../../message/content-parts.ts";
import { sequenceOf } from "../../partition/state/turn-index.ts";
import { endOfFrame, type LoggedOutput, outputsOf } from "./frame-outputs.ts";
import { fail, type Member, positionOf, ReaderGroup } from "./reader-group.ts";
import type { OutputsAnswer } from "./recent-outputs.ts";

/** How long a partition is still followed without readers, so that the next request need not wait for the owner. */
const LINGER_MS = 30_000;
const RETRY_MS = 100;
/** Maximum number of concurrent scans. More than one, so that a reader that is far behind does not delay the others. */
const SCANS_MAX = 2;
/** Maximum bytes of live outputs buffered during a scan. Beyond that, they are dropped and read from the log too. */
const HELD_BYTES_MAX = 4 * 1024 * 1024;

export interface FollowerPorts {
  readonly partition: number;
  readonly log: Log;
  readonly tombstones: Pick<TombstoneStore, "read">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Asks the partition's owner. See `OutputsQuery`. */
  ask(after: number | undefined, waits: boolean): Promise<OutputsAnswer>;
  textOf(position: number): string;
}

interface Scan {
  readonly group: ReaderGroup;
  /** Live outputs buffered since the scan began. Undefined if some were missed. */
  held: LoggedOutput[] | undefined;
  heldBytes: number;
}

export class PartitionFollower {
  readonly #ports: FollowerPorts;
  readonly #live: ReaderGroup;
  readonly #behind: ReaderGroup;
  readonly #scans = new Set<Scan>();
  /** The newest frame that the owner has reported. Undefined while the partition is not followed. */
  #frame: number | undefined;
  #usedAtMs = 0;
  #isRunning = false;
  #isClosed = false;
  #changed: PromiseWithResolvers<void> | undefined;

  constructor(ports: FollowerPorts) {
    this.#ports = ports;
    this.#live = this.#newGroup();
    this.#behind = this.#newGroup();
  }

  async position(): Promise<number> {
    this.#use();
    if (this.#frame === undefined) await this.#ask(false);
    return this.#live.position;
  }

  add(member: Member): void {
    if (this.#isClosed) throw stopping();
    this.#use();
    if (this.#frame !== undefined && member.position >= this.#live.position) this.#join(member);
    else this.#behind.add(member);
    this.#startScan();
  }

  /** Resolves when the reader has all outputs that were durable at the call, or has left. */
  async sync(member: Member): Promise<void> {
    await this.#ask(false);
    const end = this.#live.position;
    while (member.group !== undefined && positionOf(member) < end) {
      await (this.#changed ??= Promise.withResolvers()).promise;
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const group of this.#groups) failAll(group.members, stopping());
    this.#notify();
  }

  get #groups(): ReaderGroup[] {
    return [this.#live, this.#behind, ...[...this.#scans].map(({ group }) => group)];
  }

  #newGroup(): ReaderGroup {
    return new ReaderGroup((position) => this.#ports.textOf(position));
  }

  #use(): void {
    this.#usedAtMs = this.#ports.clock.monotonicMs();
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    const { clock, scheduler } = this.#ports;
    this.#isRunning = true;
    while (!this.#isClosed && clock.monotonicMs() - this.#usedAtMs < LINGER_MS) {
      // Ignores errors, so that readers stay subscribed while the partition has no owner. Calls that the readers make themselves report that error.
      await this.#ask(true).catch(() => pause(scheduler, RETRY_MS));
      if (this.#groups.some(({ isEmpty }) => !isEmpty)) this.#usedAtMs = clock.monotonicMs();
    }
    this.#frame = undefined;
    this.#isRunning = false;
  }

  /** Asks the owner for new outputs. Calls may overlap: each starts after an already delivered frame, so outputs may arrive twice but are never missed. */
  async #ask(waits: boolean): Promise<void> {
    const { to, outputs } = await this.#ports.ask(this.#frame, waits);
    if (to <= (this.#frame ?? -1)) return;
    const live = this.#live;
    const fresh = outputs?.filter(({ position }) => position > live.position);
    if (fresh === undefined) for (const member of live.members) this.#behind.add(member);
    for (const scan of this.#scans) hold(scan, fresh);
    for (const output of fresh ?? []) {
      // The readers of a large message get it from a scan, so that no other reader waits until it is read.
      if (isLarge(output)) for (const member of live.of(output.actor)) this.#behind.add(member);
      else live.deliver(output);
    }
    this.#frame = to;
    live.position = endOfFrame(to);
    this.#startScan();
  }

  #join(member: Member): void {
    this.#live.add(member);
    if (member.hasCaughtUp) return;
    member.hasCaughtUp = true;
    member.reader.caughtUp?.();
  }

  #startScan(): void {
    if (this.#behind.isEmpty || this.#frame === undefined || this.#scans.size >= SCANS_MAX) return;
    const scan: Scan = { group: this.#newGroup(), held: [], heldBytes: 0 };
    const { group } = scan;
    for (const member of this.#behind.members) group.add(member);
    this.#scans.add(scan);
    void this.#catchUp(scan)
      .catch(async (error: unknown) => {
        if (ERRORS[asCaxtonError(error).code].retryable)
          await pause(this.#ports.scheduler, RETRY_MS);
        else failAll(group.members, error);
      })
      .finally(() => {
        for (const member of group.members) this.#behind.add(member);
        this.#scans.delete(scan);
        this.#notify();
        this.#startScan();
      });
  }

  /** Delivers from the log, then the outputs buffered meanwhile, and makes the readers live. If the buffer has a gap, the readers need another scan. */
  async #catchUp(scan: Scan): Promise<void> {
    const { partition, log } = this.#ports;
    const { group } = scan;
    const to = this.#frame!;
    const deletions = await this.#ports.tombstones.read();
    const deleted = group.members.filter(
      (each) => positionOf(each) < deletions.positionOf(each.actor, partition),
    );
    failAll(deleted, new CaxtonError("RESUME_TOKEN_EXPIRED"));
    const oldest = group.members.reduce((min, each) => Math.min(min, each.position), Infinity);
    const from = sequenceOf(oldest + 1);
    const expire = ({ last }: LogGap): void => {
      const lacking = group.members.filter((each) => positionOf(each) < endOfFrame(last));
      failAll(lacking, new CaxtonError("RESUME_TOKEN_EXPIRED"));
    };
    for await (const { header, frame } of scanInTimeOrder(log, [{ partition, from, to }], expire)) {
      for (const output of outputsOf(frame)) {
        if (isLarge(output)) await this.#deliverLarge(group, output);
        else group.deliver(output);
      }
      group.position = endOfFrame(header.frameNo);
      if (group.isEmpty) return;
    }
    if (scan.held === undefined) return;
    for (const output of scan.held) group.deliver(output);
    group.position = this.#live.position;
    for (const member of group.members) if (member.group === group) this.#join(member);
  }

  async #deliverLarge(group: ReaderGroup, output: LoggedOutput): Promise<void> {
    const { log, partition } = this.#ports;
    const lacking = group.of(output.actor).filter((each) => positionOf(each) < output.position);
    if (lacking.length === 0) return;
    const envelope = await readWhole(log, partition, asBuffer(output.envelope));
    if (envelope === undefined) failAll(lacking, new CaxtonError("RESUME_TOKEN_EXPIRED"));
    else group.deliver({ ...output, envelope });
  }

  #notify(): void {
    this.#changed?.resolve();
    this.#changed = undefined;
  }
}

function hold(scan: Scan, outputs: readonly LoggedOutput[] | undefined): void {
  for (const output of outputs ?? []) {
    if (!scan.group.follows(output.actor)) continue;
    if (isLarge(output)) scan.held = undefined;
    scan.held?.push(output);
    scan.heldBytes += output.envelope.length;
  }
  if (outputs === undefined || scan.heldBytes > HELD_BYTES_MAX) scan.held = undefined;
}

function isLarge({ envelope }: LoggedOutput): boolean {
  return isStub(asBuffer(envelope), 0);
}

function failAll(members: readonly Member[], error: unknown): void {
  for (const member of members) fail(member, ensureError(error));
}

function stopping(): CaxtonError {
  return new CaxtonError("NOT_READY", "The node is stopping.");
}
