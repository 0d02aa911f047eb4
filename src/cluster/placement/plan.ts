/**
 * Decides which node owns which partition, and which nodes follow it as standbys. The leader of the cluster calls
 * `plan` when the membership changes, and periodically.
 *
 * Nodes are chosen by rendezvous hashing with the tightest bound: a partition goes to the least loaded node, and among
 * equally loaded nodes to the one with the lowest hash of node and partition. It stays there until the node leaves or
 * owns two partitions more than another node. Consistent hashing with bounded loads computes the table from the members
 * alone, so a new node also causes moves between old nodes. Here the previous table is an input, and only as many
 * partitions move as the balance needs.
 *
 * The partitions of a dead owner get a new owner at once. A planned move has two steps, so that the partition pauses
 * only for the handover:
 *
 *            owner   nextOwner   standbys
 *   before   A                   B
 *   step 1   A       C           B, C       C reads the log while A continues to work
 *   step 2   C                   B          C has caught up
 *
 * A standby that has caught up can become the owner without step 1.
 *
 * Repeated plans reach a table that no longer changes: each new move makes the loads more even, and the table records
 * the moves in progress, so that the next plan continues them instead of choosing again.
 */
import { crc32 } from "node:zlib";

export interface PlacementTable {
  /** Rises with each change. */
  readonly version: number;
  /** The placement of each partition, by partition number. */
  readonly partitions: readonly PartitionPlacement[];
}

export interface PartitionPlacement {
  /** Missing only if no node was alive. */
  readonly owner?: string | undefined;
  /** Standby that becomes the owner when it has caught up. Missing if no planned move is in progress. */
  readonly nextOwner?: string | undefined;
  /** All nodes that follow the partition, also those that leave as soon as their replacements have caught up. */
  readonly standbys: readonly string[];
}

export interface PlacementMember {
  readonly id: string;
  readonly zone?: string | undefined;
  readonly state: "alive" | "draining" | "dead";
  /** True if the node can't store anything at the moment. Planned moves wait for it. */
  readonly hasTrouble?: boolean;
  /** Partitions that the node follows as a standby and has caught up with. */
  readonly caughtUp: ReadonlySet<number>;
}

export interface PlacementSettings {
  readonly partitions: number;
  /** Number of standbys of each partition. */
  readonly standbys: number;
  /**
   * Maximum number of planned moves in one plan: changes of owners and standbys for a drain, for a new leader or for the
   * balance.
   */
  readonly movesMax: number;
  readonly mode: "distributed" | "active-passive";
  /** Leader of the cluster. In the mode `active-passive`, it owns all partitions. */
  readonly leader: string;
}

/** A living node, with its load at the end of all moves in progress. */
interface Node extends PlacementMember {
  /** Whether planned moves may bring partitions to the node. */
  readonly isTarget: boolean;
  readonly hash: number;
  owned: number;
  followed: number;
}

interface Partition {
  readonly id: number;
  owner: Node | undefined;
  nextOwner: Node | undefined;
  standbys: Node[];
}

/** Weight of a criterion that is more important than the load of a node. */
const ABOVE_ANY_LOAD = 10_000;

/** Returns the next table, or `previous` itself if nothing changes. */
export function plan(
  members: readonly PlacementMember[],
  previous: PlacementTable | undefined,
  settings: PlacementSettings,
): PlacementTable {
  const nodes = livingNodes(members, settings);
  const partitions = readTable(previous, nodes, settings.partitions);
  if (nodes.length > 0) {
    for (const partition of partitions) {
      if (!partition.owner) assign(partition, successorOf(partition, nodes)!);
    }
    const movesLeft = moveOwners(partitions, nodes, settings.movesMax);
    placeStandbys(partitions, nodes, settings.standbys, movesLeft);
  }
  return writeTable(previous, partitions);
}

/** Returns the living nodes in the order of their ids, so that the order of the members doesn't matter. */
function livingNodes(members: readonly PlacementMember[], settings: PlacementSettings): Node[] {
  const mayOwn = (id: string) => settings.mode === "distributed" || id === settings.leader;
  return members
    .filter(({ state }) => state !== "dead")
    .sort((a, b) => (a.id < b.id ? -1 : 1))
    .map((member) => {
      const isTarget = member.state === "alive" && mayOwn(member.id);
      return { ...member, isTarget, hash: crc32(member.id), owned: 0, followed: 0 };
    });
}

/** Reads the previous table without its dead nodes, and counts the partitions of each owner. */
function readTable(previous: PlacementTable | undefined, nodes: Node[], count: number) {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  return Array.from({ length: count }, (_, id): Partition => {
    const placement = previous?.partitions[id];
    const owner = byId.get(placement?.owner ?? "");
    const next = byId.get(placement?.nextOwner ?? "");
    const nextOwner = owner && next?.isTarget ? next : undefined;
    const finalOwner = nextOwner ?? owner;
    if (finalOwner) finalOwner.owned++;
    const standbys = placement?.standbys.flatMap((standby) => byId.get(standby) ?? []) ?? [];
    return { id, owner, nextOwner, standbys };
  });
}

/**
 * Continues and starts planned moves of owners, first from draining nodes and then for the balance. Returns how many
 * more moves this plan may make.
 */
function moveOwners(partitions: Partition[], nodes: Node[], movesMax: number): number {
  const targets = nodes.filter(({ isTarget, hasTrouble }) => isTarget && hasTrouble !== true);
  // Partitions of draining nodes, and in the mode `active-passive` all that the leader doesn't own.
  const misplaced = partitions.filter(({ owner }) => !owner!.isTarget);
  const others = partitions.filter(({ owner }) => owner!.isTarget);
  let left = movesMax;
  for (const partition of [...misplaced, ...others]) {
    const { owner, nextOwner } = partition;
    const to = owner!.isTarget ? nextOwner : successorOf(partition, targets);
    if (!to || left === 0) continue;
    const isCatchingUp = to === nextOwner && (!isReady(to, partition) || !targets.includes(to));
    if (isCatchingUp) continue;
    assign(partition, to);
    left--;
  }
  for (; left > 0; left--) {
    const from = least(targets, ({ owned }) => -owned);
    const to = least(targets, ({ owned }) => owned);
    if (!from || !to || from.owned - to.owned < 2) break;
    const movable = partitions.filter((p) => p.owner === from && !p.nextOwner);
    const partition = least(movable, (candidate) => tieBreak(to, candidate));
    // `owned` includes planned moves, so all partitions of `from` may still be on their way to it.
    if (!partition) break;
    assign(partition, to);
  }
  return left;
}

/**
 * Returns the best new owner: a standby that has caught up, else the next owner of a move in progress, else a standby that is
 * loading a checkpoint and may keep the partition, else the least loaded node.
 */
function successorOf(partition: Partition, nodes: Node[]): Node | undefined {
  return least(nodes, (node) => {
    const isLoading = node.isTarget && partition.standbys.includes(node);
    const unready = node === partition.nextOwner ? 2 : isLoading ? 4 : 6;
    const readiness = isReady(node, partition) ? 0 : unready;
    const rank = readiness + (node.isTarget ? 0 : 1);
    return rank * ABOVE_ANY_LOAD + node.owned + tieBreak(node, partition);
  });
}

/** Makes the node the owner, or only the next owner if it must catch up first and the old owner lives. */
function assign(partition: Partition, node: Node): void {
  const { owner, nextOwner, standbys } = partition;
  const finalOwner = nextOwner ?? owner;
  if (finalOwner) finalOwner.owned--;
  node.owned++;
  if (owner && !isReady(node, partition)) {
    partition.nextOwner = node;
    if (!standbys.includes(node)) standbys.push(node);
    return;
  }
  partition.owner = node;
  partition.nextOwner = undefined;
  // The old owner, if it lives, replaces the new one among the standbys.
  partition.standbys = standbys.flatMap((standby) => (standby === node ? (owner ?? []) : standby));
}

/**
 * Chooses the standbys: in another zone than the owner if possible, then on the nodes that follow the fewest partitions.
 * Dead standbys are replaced at once, and at most `movesMax` others. Draining ones are replaced when the draining nodes own
 * nothing any more. A living standby that is replaced stays until all chosen ones have caught up.
 */
function placeStandbys(partitions: Partition[], nodes: Node[], count: number, movesMax: number) {
  const alive = nodes.filter(({ state }) => state === "alive");
  // A new standby reads the partition from its beginning, which would slow down the moves of owners.
  const hasTarget = nodes.some(({ isTarget }) => isTarget);
  const areOwnersMoving = hasTarget && partitions.some(({ owner }) => owner!.state === "draining");
  const mayStay = (node: Node) => node.state === "alive" || areOwnersMoving;
  const keepCost = (node: Node, partition: Partition) =>
    zoneCost(node, partition) + (node.state === "alive" ? 0 : 2 * ABOVE_ANY_LOAD);
  const chosen = partitions.map((partition) =>
    partition.standbys
      .filter(mayStay)
      .sort((a, b) => keepCost(a, partition) - keepCost(b, partition))
      .slice(0, count),
  );
  for (const node of chosen.flat()) node.followed++;
  const costOf = (node: Node, partition: Partition) => zoneCost(node, partition) + node.followed;
  const bestFor = (partition: Partition) => {
    const taken = [partition.owner, ...chosen[partition.id]!];
    const free = alive.filter((node) => !taken.includes(node));
    return least(free, (node) => costOf(node, partition) + tieBreak(node, partition));
  };
  // Adds missing standbys.
  for (const partition of partitions) {
    const standbys = chosen[partition.id]!;
    while (standbys.length < count) {
      const node = bestFor(partition);
      if (!node) break;
      standbys.push(node);
      node.followed++;
    }
  }
  // Replaces standbys that are in the owner's zone or on a node that follows more partitions than others.
  let left = movesMax;
  for (const partition of partitions) {
    const standbys = chosen[partition.id]!;
    const worst = least(standbys, (node) => -costOf(node, partition));
    const best = left > 0 ? bestFor(partition) : undefined;
    if (worst && best && costOf(worst, partition) - costOf(best, partition) >= 2) {
      standbys[standbys.indexOf(worst)] = best;
      worst.followed--;
      best.followed++;
      left--;
    }
    const haveCaughtUp = standbys.every((node) => isReady(node, partition));
    const others = partition.standbys.filter((node) => !standbys.includes(node));
    const needed = others.filter((node) => !haveCaughtUp || node === partition.nextOwner);
    partition.standbys = [...standbys, ...needed];
  }
}

/** Returns a cost that keeps the standbys out of the owner's zone. */
function zoneCost(node: Node, { owner }: Partition): number {
  return node.zone === owner!.zone ? ABOVE_ANY_LOAD : 0;
}

function isReady(node: Node, { id, standbys }: Partition): boolean {
  return standbys.includes(node) && node.caughtUp.has(id);
}

/**
 * Returns a number below 1 that decides between equally loaded nodes: 0 for a standby that has caught up, else a hash of
 * the node and the partition.
 */
function tieBreak(node: Node, partition: Partition): number {
  if (isReady(node, partition)) return 0;
  let hash = Math.imul(node.hash ^ Math.imul(partition.id + 1, 0x9e3779b1), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) / 2 ** 32;
}

/** Returns the first of the items with the lowest cost. */
function least<T>(items: readonly T[], costOf: (item: T) => number): T | undefined {
  let found: T | undefined;
  let lowest = Infinity;
  for (const item of items) {
    const cost = costOf(item);
    if (cost < lowest) {
      found = item;
      lowest = cost;
    }
  }
  return found;
}

function writeTable(previous: PlacementTable | undefined, planned: Partition[]): PlacementTable {
  const partitions = planned.map(({ owner, nextOwner, standbys }) => ({
    owner: owner?.id,
    nextOwner: nextOwner?.id,
    standbys: standbys.map(({ id }) => id),
  }));
  const textOf = (placements: readonly PartitionPlacement[]) =>
    JSON.stringify(placements.map((p) => [p.owner, p.nextOwner, p.standbys]));
  if (previous && textOf(previous.partitions) === textOf(partitions)) return previous;
  return { version: (previous?.version ?? 0) + 1, partitions };
}
