/**
 * Reverts and forks actors. The inspector thread rebuilds a copy of the past state, and the target actor's partition writes the copy to its log. The partition
 * refuses the copy if the target has changed meanwhile, but a revert without `ifTurn` tolerates new ordinary turns. An earlier attempt of the same request may
 * have caused that change, so after a refusal the target's history is searched for such an attempt.
 *
 * If the source actor is deleted after the copy was read and before it is durable, the copy would bring deleted data back. So the tombstones are checked before
 * the write. That is enough for a revert, because the partition that writes the copy also sees the deletion. A fork may be in another partition, so the
 * tombstones are checked again after its write, and the fork is deleted if its source was.
 */
import { randomInt } from "node:crypto";
import { requireFeature } from "../../base/cluster-version.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import type {
  ActorOperations,
  CopiedState,
  ErasureOperations,
  ForkInput,
  PastMoment,
  ReplacementOperations,
  ReplacementResult,
  RevertInput,
  RevertResult,
} from "../../actors/contract/index.ts";
import type { AgentRegistry } from "../agents/agent-registry.ts";
import type { TombstoneStore } from "../../actors/log/index.ts";
import { agentOf, escapeAddress, plainAddress } from "../../actors/message/index.ts";
import type {
  ReplacedActor,
  ReplacementOrigin,
  ReplaceRequest,
} from "../../actors/partition/index.ts";
import type { Inspector } from "../../history/index.ts";
import type { PartitionAccess } from "../../actors/pool/index.ts";

export interface RevertAdminPorts {
  readonly registry: AgentRegistry;
  readonly partitions: PartitionAccess;
  readonly actors: ActorOperations;
  readonly inspector: Inspector;
  readonly tombstones: Pick<TombstoneStore, "read">;
  readonly erasure: Pick<ErasureOperations, "deleteActor">;
  clusterVersion(): number;
  nowMs(): number;
}

interface Prepared {
  /** Whether a deletion of the source is in flight, or has happened since copying began. */
  readonly isSourceDeleted: () => Promise<boolean>;
  readonly seen: ReplacedActor;
  readonly copied: CopiedState;
  readonly request: ReplaceRequest;
}

interface Written {
  /** Undefined if the actor has changed. */
  readonly turn: number | undefined;
  /** The work that was open at the write. It may differ from the work that was open before the copy. */
  readonly ended?: Pick<ReplacedActor, "openHandlers" | "openAsks">;
}

export class RevertAdmin implements ReplacementOperations {
  readonly #ports: RevertAdminPorts;

  constructor(ports: RevertAdminPorts) {
    this.#ports = ports;
  }

  async revert({
    address: plain,
    to,
    dryRun,
    ifTurn,
    ifIncarnation,
  }: RevertInput): Promise<RevertResult> {
    const { actors, inspector } = this.#ports;
    const address = await this.#source(plain, "A revert");
    const prepared = await this.#prepare("revert", address, to, address);
    const { seen, copied, request } = prepared;
    if (
      ifIncarnation !== undefined &&
      ifIncarnation !== ((await actors.get(plain)).incarnation ?? 0)
    )
      throw new CaxtonError(
        "ACTOR_CHANGED",
        `${plainAddress(address)} has ended, and another actor has its address.`,
      );
    const isAsExpected = ifTurn === undefined || ifTurn === seen.turns;
    // Lists the effects of the undone turns before the write, so that nothing is reverted if they can't be listed.
    const range = { address, turn: copied.turn, newestTurn: ifTurn ?? seen.turns };
    let taken = await inspector.first("takenBack", range);
    let turn: number | undefined = seen.turns + 1;
    let ended: Written["ended"];
    if (!isAsExpected) turn = await this.#findDuplicate(request, ifTurn);
    else if (!dryRun)
      ({ turn, ended } = await this.#write({
        ...request,
        allowsNewTurns: ifTurn === undefined,
      }));
    if (turn === undefined || (ifTurn !== undefined && turn !== ifTurn + 1)) {
      if (await prepared.isSourceDeleted()) throw deletedMeanwhile(request.origin);
      const { turns } = await actors.get(plain);
      const text = `${plainAddress(address)} has changed since turn ${range.newestTurn}${turns === range.newestTurn ? ", or has moved to another node" : ""}. It is at turn ${turns} now.`;
      throw new CaxtonError("ACTOR_CHANGED", text);
    }
    if (turn - 1 !== range.newestTurn) {
      taken = await inspector.first("takenBack", { ...range, newestTurn: turn - 1 });
    }
    const { openHandlers, openAsks } = ended ?? seen;
    const actor = await actors.get(plain);
    return { actor, copied, duplicate: !isAsExpected, ...taken, openHandlers, openAsks };
  }

  async fork({ address: plain, key, at, release }: ForkInput): Promise<ReplacementResult> {
    const source = await this.#source(plain, "A fork");
    const forked = `${agentOf(source)}/${key}`;
    const { seen, copied, request, isSourceDeleted } = await this.#prepare(
      "fork",
      source,
      at,
      escapeAddress(forked),
    );
    const isQuarantined = copied.timers > 0 && !release;
    let turn: number | undefined;
    if (!seen.exists) ({ turn } = await this.#write({ ...request, isQuarantined }));
    else if (seen.turns === 1) turn = await this.#findDuplicate(request, 0);
    if (!seen.exists && turn !== undefined && (await isSourceDeleted())) {
      await this.#ports.erasure.deleteActor(forked);
      throw deletedMeanwhile(request.origin);
    }
    const actor = await this.#ports.actors.get(forked).catch((error: unknown) => {
      if (!hasCode(error, "ACTOR_NOT_FOUND")) throw error;
      throw new CaxtonError("ACTOR_CHANGED", `${agentOf(source)} was deployed during the fork.`);
    });
    if (turn === undefined)
      throw new CaxtonError("ACTOR_EXISTS", `There is already an actor ${forked}.`);
    return { actor, copied, duplicate: seen.exists };
  }

  /** Returns the escaped address. Rejects if the actor's past can't be copied. */
  async #source(plain: string, feature: string): Promise<string> {
    const { actors, registry } = this.#ports;
    requireFeature(this.#ports.clusterVersion(), "revertsAndForks", feature);
    const { address } = await actors.get(plain);
    if (!registry.ephemeral().includes(agentOf(address))) return address;
    const text = `${agentOf(address)} is ephemeral, so its actors have no history.`;
    throw new CaxtonError("HISTORY_UNAVAILABLE", text);
  }

  async #prepare(
    kind: "revert" | "fork",
    source: string,
    point: PastMoment,
    address: string,
  ): Promise<Prepared> {
    const ports = this.#ports;
    const partition = ports.partitions.of(address);
    const isSourceDeleted = await this.#watchDeletions(source);
    const seen = await ports.partitions.query({
      kind: "replaceable",
      partition,
      address,
    });
    if (seen === undefined)
      throw new CaxtonError("AGENT_NOT_FOUND", `No agent ${agentOf(address)} is deployed.`);
    const { copy, copied } = await ports.inspector.first("copyActor", {
      address: source,
      point,
      nowMs: ports.nowMs(),
      seed: randomInt(2 ** 32),
      revisions: [seen.target, seen.revision],
    });
    const origin = { kind, address: source, turn: copied.turn };
    if (await isSourceDeleted()) throw deletedMeanwhile(origin);
    const flags = { allowsNewTurns: false, isQuarantined: false };
    return {
      isSourceDeleted,
      seen,
      copied,
      request: { kind: "replace", partition, address, seen, origin, copy, ...flags },
    };
  }

  /**
   * Returns a function that checks whether the actor was deleted since this call. An unfinished deletion counts too: until its tombstone is complete, the
   * history still shows the deleted turns, and they could be copied.
   */
  async #watchDeletions(address: string): Promise<Prepared["isSourceDeleted"]> {
    const { tombstones, partitions } = this.#ports;
    const partition = partitions.of(address);
    const before = (await tombstones.read()).beginningOf(address, partition);
    return async () => {
      const now = await tombstones.read();
      return now.isPending(address) || now.beginningOf(address, partition) > before;
    };
  }

  async #write(request: ReplaceRequest): Promise<Written> {
    const outcome = await this.#ports.partitions.query(request);
    if (outcome.kind === "refused") throw new CaxtonError(outcome.code, outcome.reason);
    return outcome.kind === "done"
      ? outcome
      : { turn: await this.#findDuplicate(request, request.seen.turns) };
  }

  /** Detects a retried request: returns the first turn after `turn` that applied the same revert or fork, or undefined if none is found. */
  async #findDuplicate(
    { address, origin }: ReplaceRequest,
    turn: number,
  ): Promise<number | undefined> {
    try {
      for await (const found of this.#ports.inspector.run("replacementTurns", {
        address,
        turn,
        origin,
      }))
        return found;
    } catch (error) {
      if (!hasCode(error, "POINT_NOT_FOUND") && !hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
    }
    return undefined;
  }
}

function deletedMeanwhile({ kind, address }: ReplacementOrigin): CaxtonError {
  const text = `A deletion of ${plainAddress(address)} has overlapped with the ${kind}, and deleted state is not copied.`;
  return new CaxtonError("ACTOR_CHANGED", text);
}
