/**
 * Runs the leader election of this node: persists its ballot, passes its messages on, and keeps the list of voters.
 *
 * The list of voters and the witness are records of the storage, which all nodes share.
 */
import { mkdirSync } from "node:fs";
import type { Clock } from "../base/clock.ts";
import { ensureError } from "../base/errors.ts";
import type { Logger } from "../base/log/log.ts";
import type { SeededRandom } from "../base/random.ts";
import { Throttle } from "../base/throttle.ts";
import { JsonRecord, type Storage } from "../storage/index.ts";
import { BallotFile } from "./ballot-file.ts";
import { canElect, type Electorate, nextVoters } from "./membership/next-voters.ts";
import { Election, type Step } from "./raft/election.ts";
import type { Ballot, Message, Voters } from "./raft/messages.ts";
import {
  answerForWitness,
  learnTerm,
  NEW_WITNESS,
  WITNESS,
  type WitnessRecord,
} from "./raft/voting.ts";

const HEARTBEAT_MS = 150;
const ELECTION_TIMEOUT_MS = 600;
/** Time without a leader after which voters that are gone are replaced. */
const LEADERLESS_MS_MAX = 10_000;
const WARNING_MS = 10_000;
const VOTERS_RECORD = new JsonRecord<Voters>("cluster/voters");
const WITNESS_RECORD = new JsonRecord<WitnessRecord>("cluster/witness");

export interface LeadershipOptions {
  readonly self: string;
  readonly storage: Pick<Storage, "records">;
  /** Directory for this node's ballot. */
  readonly directory: string;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly log: Logger;
  /** Term of the newest placement table. */
  readonly tableTerm: number;
  /** Returns how much longer than usual nodes may be silent. Elections wait that much longer. */
  readonly slownessMs: () => number;
  readonly post: (to: string, message: Message) => void;
}

export class Leadership {
  private readonly options: LeadershipOptions;
  private readonly election: Election;
  private voters: Voters;
  private votersRevision: number;
  private isChangingVoters = false;
  /** Newest version of the list of voters that this node has heard of. */
  private newestVoters = 0;
  private leaderId: string | undefined;
  /** When this node last lost its leader, or started. */
  private leaderlessAtMs: number;
  private currentTerm = 0;
  /** The newest ballot, if it is not written yet. */
  private unsaved: Ballot | undefined;
  private readonly ballots: BallotFile;
  private readonly warnings = new Throttle(WARNING_MS);

  private constructor(options: LeadershipOptions, voters: Voters, votersRevision: number) {
    const { self: id, clock, random, directory, tableTerm } = options;
    this.options = options;
    this.voters = voters;
    this.votersRevision = votersRevision;
    this.leaderlessAtMs = clock.monotonicMs();
    mkdirSync(directory, { recursive: true });
    this.ballots = new BallotFile(directory);
    const { found } = this.ballots;
    // A newer ballot than the list of voters belongs to other data, for example if the storage was restored from a backup.
    const isUsable = found !== undefined && found.votersVersion <= voters.version;
    // Without its ballot, this node does not know how it has voted in the newest term.
    const ballot = isUsable
      ? learnTerm(found, tableTerm)
      : { term: tableTerm + 1, votedFor: null, votersVersion: 0 };
    const timing = { heartbeatMs: HEARTBEAT_MS, electionTimeoutMs: ELECTION_TIMEOUT_MS };
    this.election = new Election({ id, ballot, voters, random, ...timing }, clock.monotonicMs());
  }

  static async join(options: LeadershipOptions): Promise<Leadership> {
    const first: Voters = { version: 1, ids: [options.self] };
    // Does nothing if another node has created the list.
    await VOTERS_RECORD.write(options.storage, first, 0);
    const { value, revision } = await VOTERS_RECORD.read(options.storage);
    return new Leadership(options, value!, revision);
  }

  /** Id of the leader, if it is known. */
  get leader(): string | undefined {
    return this.leaderId;
  }

  get term(): number {
    return this.currentTerm;
  }

  get votingIds(): readonly string[] {
    return this.voters.ids;
  }

  get votersVersion(): number {
    return this.voters.version;
  }

  /** Called when another node has reported the version of the list of voters that it knows. */
  heardOfVoters(version: number): void {
    this.newestVoters = Math.max(this.newestVoters, version);
  }

  private async followVoters(): Promise<void> {
    if (this.isChangingVoters) return;
    this.isChangingVoters = true;
    try {
      await this.readVoters();
    } catch (error) {
      this.options.log.warn({ err: ensureError(error) }, "could not read the voters");
    } finally {
      this.isChangingVoters = false;
    }
  }

  private async readVoters(): Promise<void> {
    const held = await VOTERS_RECORD.read(this.options.storage);
    this.votersRevision = held.revision;
    this.voters = held.value!;
    this.carryOut(this.election.setVoters(this.voters, this.options.clock.monotonicMs()));
  }

  get isLeader(): boolean {
    return this.election.isLeader(this.options.clock.monotonicMs());
  }

  /** Whether a leader is known. If it is this node, a majority must also answer it. */
  get isSettled(): boolean {
    return this.leaderId === this.options.self ? this.isLeader : this.leaderId !== undefined;
  }

  /** When `tick` next sends a heartbeat or asks for votes. */
  get dueMs(): number {
    return this.election.dueMs;
  }

  tick(): void {
    this.election.setTimeout(ELECTION_TIMEOUT_MS + this.options.slownessMs());
    // A node that votes for a candidate with a newer list must know that list. Otherwise it can't become a candidate.
    if (this.newestVoters > this.voters.version) void this.followVoters();
    this.carryOut(this.election.tick(this.options.clock.monotonicMs()));
  }

  received(from: string, message: Message): void {
    this.carryOut(this.election.receive(from, message, this.options.clock.monotonicMs()));
  }

  /** Hands the leadership over to another voter. Does nothing on other nodes than the leader. */
  transferTo(node: string): void {
    this.carryOut(this.election.transferTo(node, this.options.clock.monotonicMs()));
  }

  /**
   * Changes the list of voters if the living nodes need another one. Called regularly.
   *
   * Only the leader changes the list, unless too few voters are left to elect one. Then one of the other nodes becomes
   * the only voter. The storage accepts the list of one node, and an older leader can't place partitions any more.
   */
  async adjustVoters(nodes: Electorate): Promise<void> {
    const ids = this.otherVoters(nodes);
    if (ids === undefined || this.isChangingVoters) return;
    this.isChangingVoters = true;
    try {
      const next: Voters = { version: this.voters.version + 1, ids };
      const written = await VOTERS_RECORD.write(this.options.storage, next, this.votersRevision);
      await this.readVoters();
      if (written !== undefined) this.options.log.info({ voters: ids }, "changed the voters");
    } catch (error) {
      this.options.log.warn({ err: ensureError(error) }, "could not change the voters");
    } finally {
      this.isChangingVoters = false;
    }
  }

  /** Returns the new list of voters, or undefined if this node must not change the present one. */
  private otherVoters(nodes: Electorate): readonly string[] | undefined {
    const { ids } = this.voters;
    if (this.isLeader) return nextVoters(ids, nodes);
    const sinceMs = this.options.clock.monotonicMs() - this.leaderlessAtMs;
    const isLeaderless = this.leaderId === undefined && sinceMs > LEADERLESS_MS_MAX;
    const { staying, leaving } = nodes;
    const isLost = !canElect(ids, [...staying, ...leaving]);
    return isLeaderless && isLost ? [this.options.self] : undefined;
  }

  private carryOut({ persist, messages, term, leader }: Step): void {
    const { clock, log, post, self } = this.options;
    if (persist !== null) {
      this.unsaved = persist;
      this.heardOfVoters(persist.votersVersion);
    }
    // No message may leave before the ballot is durable.
    for (const { to, message } of this.saveBallot() ? messages : []) {
      if (to === WITNESS) void this.askWitness(message);
      else post(to, message);
    }
    this.currentTerm = term;
    const leaderId = leader ?? undefined;
    if (leaderId === this.leaderId) return;
    this.leaderId = leaderId;
    if (leaderId === undefined) {
      this.leaderlessAtMs = clock.monotonicMs();
      log.info({ term }, "lost the leader");
    } else
      log.info(
        { leader: leaderId, term },
        leaderId === self ? "became the leader" : "found the leader",
      );
  }

  /**
   * Writes the ballot if it has changed. This blocks the process, but only in elections. Returns false if the disk fails.
   * The other nodes then get no answer, as if this node were unreachable.
   */
  private saveBallot(): boolean {
    if (this.unsaved === undefined) return true;
    const { log } = this.options;
    try {
      this.ballots.save(this.unsaved);
      this.unsaved = undefined;
      return true;
    } catch (error) {
      if (this.warnings.isDue(this.options.clock.monotonicMs())) {
        log.error({ err: ensureError(error) }, "could not take part in the election");
      }
      return false;
    }
  }

  private async askWitness(message: Message): Promise<void> {
    const { storage, self } = this.options;
    try {
      for (;;) {
        const { value: before = NEW_WITNESS, revision } = await WITNESS_RECORD.read(storage);
        const { record, answer } = answerForWitness(before, self, message);
        const written =
          record === before ||
          (await WITNESS_RECORD.write(storage, record, revision)) !== undefined;
        if (!written) continue;
        this.received(WITNESS, answer);
        return;
      }
    } catch {
      // The witness counts as unreachable while the storage is.
    }
  }
}
