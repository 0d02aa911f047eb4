/**
 * Elects one of the voters as leader of the cluster: Raft's leader election without its log. Each term has at most one
 * leader, and later leaders have higher terms. The leader writes its decisions elsewhere, by compare-and-set and stamped
 * with its term, so that the decisions of an older leader are refused.
 *
 *                  no heartbeat for
 *                 an election timeout               majority              majority
 *      ┌─> follower ───────────────> pre-candidate ────────> candidate ────────> leader
 *      │                                   │                     │                  │
 *      └───────────────────────────────────┴─────────────────────┴──────────────────┘
 *       hears from a leader, votes for another, or learns of a higher term; a leader
 *       also when no majority has answered for an election timeout (thesis 6.2)
 *
 * - A pre-candidate asks the voters whether they would vote for it. It keeps its term, so that a node that was cut off
 *   doesn't cause an election when it returns (thesis 9.6).
 * - A candidate has started a new term and has voted for itself. It asks the others for their votes.
 * - A leader sends heartbeats. It becomes a candidate again when the list of voters changes.
 */
import type { SeededRandom } from "../../base/random.ts";
import { EVERYONE } from "./messages.ts";
import type { Ballot, HeartbeatId, Message, Voters, VoteRequest } from "./messages.ts";
import { isNewer, learnTerm, vote, WITNESS } from "./voting.ts";

type State =
  | { readonly role: "follower"; readonly leader: string | null }
  | {
      readonly role: "pre-candidate" | "candidate";
      readonly leader: null;
      /** The term that this node wants to lead. */
      readonly term: number;
      /** When this node asked the others. */
      readonly askedMs: number;
      readonly votes: Set<string>;
    }
  | {
      readonly role: "leader";
      readonly leader: string;
      readonly sinceMs: number;
      /** Per node: when the newest heartbeat that it answered was sent. */
      readonly answeredMs: Map<string, number>;
      /** When this leader gives up the transfer of its leadership; null without a transfer. */
      readonly transferEndMs: number | null;
    };

export interface ElectionOptions {
  readonly id: string;
  /** The ballot that was persisted last. */
  readonly ballot: Ballot;
  readonly voters: Voters;
  /** Interval of a leader's heartbeats, in milliseconds. */
  readonly heartbeatMs: number;
  /**
   * Time without heartbeats after which a leader counts as dead, in milliseconds. `isLeader` is only right if it is the same
   * on all nodes.
   * Followers wait for one to two such times, at random, so that they rarely become candidates together (paper 5.2).
   */
  readonly electionTimeoutMs: number;
  readonly random: SeededRandom;
}

/** Result of an input. The caller persists the ballot first, then sends the messages, and then acts on the role. */
export interface Step {
  /**
   * The new ballot, or null if it didn't change. If its `votersVersion` is newer than the caller's list of voters, the
   * caller then reads the list and calls `setVoters`. Until then, this node can't become leader.
   */
  readonly persist: Ballot | null;
  readonly messages: readonly { readonly to: string; readonly message: Message }[];
  readonly role: State["role"];
  readonly term: number;
  /** The leader of the term, if it is known. */
  readonly leader: string | null;
}

/** Greatest difference between the clock rates of two nodes for which `isLeader` is right. */
const CLOCK_DIFFERENCE_MAX = 0.05;

/**
 * One node's part in the election. Does no I/O. The caller completes each step before it gives the next input. `nowMs` is
 * always the time of this node's monotonic clock in milliseconds.
 */
export class Election {
  #options: ElectionOptions;
  #ballot: Ballot;
  #persisted: Ballot;
  #voters: Voters;
  #state: State = { role: "follower", leader: null };
  /** The newest heartbeat that this node knows. */
  #heard: HeartbeatId = { term: 0, sentMs: 0 };
  /** When the newest heartbeat of another node arrived. */
  #heardMs: number;
  /** When a tick must send the next heartbeat (on the leader) or ask for votes (on other nodes). */
  #dueMs: number;
  #messages: { to: string; message: Message }[] = [];

  constructor(options: ElectionOptions, nowMs: number) {
    this.#options = options;
    this.#ballot = options.ballot;
    this.#persisted = options.ballot;
    this.#voters = options.voters;
    // Refuses to vote for an election timeout, because this node may have answered a heartbeat just before a restart.
    this.#heardMs = nowMs;
    this.#dueMs = this.#nextCampaignMs(nowMs);
  }

  /**
   * Returns whether this node leads and no other node can have been elected since: a majority has answered a heartbeat so
   * recently that it still refuses to vote for others (thesis 6.4.1).
   *
   * This is a hint that saves useless work. It is wrong if the clock rates of two nodes differ by more than 5 %, and it
   * may be outdated when the caller acts on it, for example after a pause. Safety is in the log's compare-and-set.
   */
  isLeader(nowMs: number): boolean {
    const state = this.#state;
    if (state.role !== "leader" || state.transferEndMs !== null) return false;
    const leaseMs = this.#options.electionTimeoutMs * (1 - CLOCK_DIFFERENCE_MAX);
    return this.#isAnswered(state.answeredMs, nowMs - leaseMs);
  }

  get dueMs(): number {
    return this.#dueMs;
  }

  /** Changes the election timeout, also for the wait that has begun. */
  setTimeout(electionTimeoutMs: number): void {
    const addedMs = electionTimeoutMs - this.#options.electionTimeoutMs;
    if (addedMs === 0) return;
    if (this.#state.role !== "leader") this.#dueMs += Math.max(0, addedMs);
    this.#options = { ...this.#options, electionTimeoutMs };
  }

  /**
   * Takes the recorded list of voters. Ignores a list that isn't newer than the known one. The leader must be elected
   * again with the new list, because votes count only for the list for which they were given.
   */
  setVoters(voters: Voters, nowMs: number): Step {
    if (voters.version > this.#voters.version) {
      this.#voters = voters;
      if (this.#state.role === "leader") this.#campaign("candidate", true, nowMs);
      else if (this.#state.role !== "follower") this.#follow(null, nowMs);
    }
    return this.#step();
  }

  /**
   * Asks another voter to take over the leadership, for example before this node shuts down (thesis 3.10). If it doesn't
   * within an election timeout, this node tries to lead again. Does nothing on nodes that don't lead.
   */
  transferTo(node: string, nowMs: number): Step {
    if (this.#state.role === "leader") {
      const transferEndMs = nowMs + this.#options.electionTimeoutMs;
      this.#state = { ...this.#state, transferEndMs };
      this.#send(node, { kind: "take-over", term: this.#ballot.term });
    }
    return this.#step();
  }

  /**
   * Sends heartbeats or asks for votes, if it is time. The caller calls this at `dueMs`, and at least once per heartbeat interval.
   *
   * A leader whose process paused for an election timeout steps down in the first tick, because all answers to its
   * heartbeats are too old by then.
   */
  tick(nowMs: number): Step {
    const state = this.#state;
    const timeoutMs = nowMs - this.#options.electionTimeoutMs;
    if (state.role !== "leader") {
      if (nowMs >= this.#dueMs) this.#campaign("pre-candidate", false, nowMs);
    } else if (state.sinceMs < timeoutMs && !this.#isAnswered(state.answeredMs, timeoutMs)) {
      this.#follow(null, nowMs);
    } else if (state.transferEndMs !== null && nowMs >= state.transferEndMs) {
      // Starts a new term, because the other node may still get the request to take over, which is valid in this term.
      this.#campaign("candidate", true, nowMs);
    } else if (nowMs >= this.#dueMs) {
      this.#sendHeartbeats(nowMs);
    }
    return this.#step();
  }

  /** Processes a message from another node or from the witness. */
  receive(from: string, message: Message, nowMs: number): Step {
    const state = this.#state;
    const { term } = this.#ballot;
    switch (message.kind) {
      case "vote-request":
        this.#vote(from, message, nowMs);
        break;
      case "granted":
        if (state.role === message.role && message.term === state.term) {
          state.votes.add(from);
          this.#countVotes(nowMs);
        }
        break;
      case "refused":
        if (message.term > term) {
          this.#ballot = learnTerm(this.#ballot, message.term);
          this.#follow(null, nowMs);
        }
        if (message.heard !== null && isNewer(message.heard, this.#heard)) {
          this.#hear(message.heard, null, nowMs);
        }
        break;
      case "heartbeat":
        if (message.term < term) {
          this.#send(from, { kind: "refused", term, heard: null });
        } else {
          this.#ballot = learnTerm(this.#ballot, message.term);
          this.#hear(message, from, nowMs);
          this.#send(from, { kind: "heard", ...this.#heard });
        }
        break;
      case "heard":
        if (state.role === "leader" && message.term === term) {
          state.answeredMs.set(from, message.sentMs);
        }
        break;
      case "take-over":
        if (message.term === term) this.#campaign("candidate", true, nowMs);
        break;
    }
    return this.#step();
  }

  #vote(from: string, request: VoteRequest, nowMs: number): void {
    const { role, term } = request;
    const silenceMs = nowMs - this.#heardMs;
    const hasLeader = this.#state.role === "leader" || silenceMs < this.#options.electionTimeoutMs;
    const ballot = vote(this.#ballot, hasLeader, from, request);
    if (ballot === null || this.#goesFirst(from, request, nowMs)) {
      this.#send(from, { kind: "refused", term: this.#ballot.term, heard: null });
      return;
    }
    if (role === "candidate") {
      this.#ballot = ballot;
      this.#follow(null, nowMs);
    }
    this.#send(from, { kind: "granted", role, term });
  }

  /**
   * Whether another pre-candidate, which asked at the same time, has to let this one go first. If both became candidates of
   * one term, both would vote for themselves, and the cluster would have no leader for another election timeout.
   */
  #goesFirst(from: string, { role, term }: VoteRequest, nowMs: number): boolean {
    const state = this.#state;
    if (state.role !== "pre-candidate" || state.role !== role || state.term !== term) return false;
    return nowMs - state.askedMs < this.#options.heartbeatMs && this.#options.id < from;
  }

  /** Notes a heartbeat. From now on, this node waits for an election timeout before it votes or asks for votes. */
  #hear({ term, sentMs }: HeartbeatId, leader: string | null, nowMs: number): void {
    this.#heard = { term, sentMs };
    this.#heardMs = nowMs;
    this.#follow(leader, nowMs);
  }

  #follow(leader: string | null, nowMs: number): void {
    this.#state = { role: "follower", leader };
    this.#dueMs = this.#nextCampaignMs(nowMs);
  }

  #nextCampaignMs(nowMs: number): number {
    const { electionTimeoutMs, random } = this.#options;
    return nowMs + electionTimeoutMs * (1 + random.nextFloat());
  }

  #campaign(role: VoteRequest["role"], isTransfer: boolean, nowMs: number): void {
    const { id } = this.#options;
    const { ids, version: votersVersion } = this.#voters;
    // This node may have voted for a newer list than the one it knows. Then it must refuse its own vote, too.
    if (!ids.includes(id) || votersVersion < this.#ballot.votersVersion) {
      this.#follow(null, nowMs);
      return;
    }
    const term = this.#ballot.term + 1;
    if (role === "candidate") this.#ballot = { term, votedFor: id, votersVersion };
    this.#state = { role, leader: null, term, askedMs: nowMs, votes: new Set([id]) };
    this.#dueMs = this.#nextCampaignMs(nowMs);
    const heard = this.#heard;
    for (const voter of ids.filter((other) => other !== id)) {
      this.#send(voter, { kind: "vote-request", role, term, votersVersion, isTransfer, heard });
    }
    this.#countVotes(nowMs);
  }

  #countVotes(nowMs: number): void {
    const state = this.#state;
    if (!("votes" in state) || !this.#isMajority((id) => state.votes.has(id))) return;
    if (state.role === "pre-candidate") {
      this.#campaign("candidate", false, nowMs);
    } else {
      const answeredMs = new Map<string, number>();
      const leader = this.#options.id;
      this.#state = { role: "leader", leader, sinceMs: nowMs, answeredMs, transferEndMs: null };
      this.#sendHeartbeats(nowMs);
    }
  }

  #sendHeartbeats(nowMs: number): void {
    this.#heard = { term: this.#ballot.term, sentMs: nowMs };
    this.#dueMs = nowMs + this.#options.heartbeatMs;
    this.#send(EVERYONE, { kind: "heartbeat", ...this.#heard });
    if (this.#voters.ids.includes(WITNESS)) {
      this.#send(WITNESS, { kind: "heartbeat", ...this.#heard });
    }
  }

  /** Returns whether a majority has answered heartbeats that were sent at `sinceMs` or later. */
  #isAnswered(answeredMs: ReadonlyMap<string, number>, sinceMs: number): boolean {
    const { id: self } = this.#options;
    return this.#isMajority((id) => id === self || (answeredMs.get(id) ?? -Infinity) >= sinceMs);
  }

  #isMajority(agrees: (id: string) => boolean): boolean {
    const { ids } = this.#voters;
    return ids.filter(agrees).length * 2 > ids.length;
  }

  #send(to: string, message: Message): void {
    this.#messages.push({ to, message });
  }

  #step(): Step {
    const step = {
      persist: this.#ballot === this.#persisted ? null : this.#ballot,
      messages: this.#messages,
      role: this.#state.role,
      term: this.#ballot.term,
      leader: this.#state.leader,
    };
    this.#persisted = this.#ballot;
    this.#messages = [];
    return step;
  }
}
