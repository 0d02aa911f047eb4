/** Lists a partition's awake and sleeping actors in the order of their last activity. */
import { activityKeyOf, type ActorInfo, splitActivityKey } from "../contract/actors.ts";
import {
  type ActorsQuery,
  actorInfo,
  matches,
  selectedShares,
  wantedCohorts,
} from "./actor-views.ts";
import type { PartitionProcessor } from "./processor.ts";
import { findActor } from "./sleep/stand-ins.ts";
import type { Actor } from "./state/actor.ts";
import type { AgentShare } from "./state/agent-share.ts";
import {
  addressIn,
  AFTER_ALL,
  BY_ACTIVITY,
  prefixOf,
  timeIn,
  timePrefixOf,
} from "./state/index/index-keys.ts";
import type { BlobReading } from "./state/index/reading.ts";
import type { PartitionState } from "./state/partition-state.ts";

/** Keys of one read of the index. */
const PAGE_KEYS = 1024;
const LAST_KEY = activityKeyOf({ lastActiveMs: Infinity, address: "" });

/** Keys of actors, and the edge at which the next ones begin, if there are more. Ascending, an edge is their first key. Descending, it follows them. */
interface ActivityKeys {
  readonly keys: readonly string[];
  readonly next: string | undefined;
}

export function* listByActivity(
  processor: PartitionProcessor,
  query: ActorsQuery,
): BlobReading<ActorInfo[]> {
  const { after, max, order } = query;
  const listed: ActorInfo[] = [];
  let edge: string | undefined = order === "newest" ? after || LAST_KEY : after && `${after}\0`;
  while (edge !== undefined) {
    const { keys, next }: ActivityKeys = yield* keysFrom(processor.state, query, edge);
    for (const key of keys) {
      const found = yield* findActor(processor.state, splitActivityKey(key).address);
      if (found === undefined || !matches(query, found.actor)) continue;
      const info = actorInfo(processor, found);
      // An actor that has had a turn meanwhile belongs elsewhere in the list.
      if (activityKeyOf(info) === key && listed.push(info) === max) return listed;
    }
    edge = next;
  }
  return listed;
}

/** Returns the next keys in the order of the query. Those of awake and sleeping actors are from one moment, so no actor is missed that moves. */
function* keysFrom(
  state: PartitionState,
  query: ActorsQuery,
  edge: string,
): BlobReading<ActivityKeys> {
  const shares = selectedShares(state, query);
  const { runs } = state.sleepers.index;
  const pages: ActivityKeys[] = [];
  for (const share of shares) pages.push(yield* sleepersFrom(state, share, query, edge));
  if (runs !== state.sleepers.index.runs) return { keys: [], next: edge };
  const isDescending = query.order === "newest";
  const edges = pages.flatMap(({ next }) => next ?? []).sort();
  const next = edges.at(isDescending ? -1 : 0);
  const [from = "", to = LAST_KEY] = isDescending ? [next, edge] : [edge, next];
  const [fromMs, toMs] = [from, to].map((key) => splitActivityKey(key).lastActiveMs);
  const isNear = ({ activeMs }: Actor): boolean => activeMs >= fromMs! && activeMs < toMs! + 1;
  const awake = shares
    .flatMap(({ actors }) => [...actors.values().filter(isNear)])
    .map(({ activeMs, address }) => activityKeyOf({ lastActiveMs: activeMs, address }));
  const keys = [...new Set([...awake, ...pages.flatMap((page) => page.keys)])]
    .filter(
      (key) => key >= from && key < to && splitActivityKey(key).address.startsWith(query.prefix),
    )
    .sort();
  return { keys: isDescending ? keys.reverse() : keys, next };
}

function* sleepersFrom(
  state: PartitionState,
  share: AgentShare,
  query: ActorsQuery,
  edge: string,
): BlobReading<ActivityKeys> {
  const { name, sleepers } = share;
  if (sleepers === undefined || wantedCohorts(state, share, query).size === 0)
    return { keys: [], next: undefined };
  const { index } = state.sleepers;
  const { lastActiveMs, address } = splitActivityKey(edge);
  const start = `${name}/`;
  const outside = address < start ? "" : AFTER_ALL;
  const at =
    timePrefixOf(sleepers.number, BY_ACTIVITY, lastActiveMs) +
    (address.startsWith(start) ? address.slice(start.length) : outside);
  const first = prefixOf(sleepers.number, BY_ACTIVITY);
  const { entries, next } = yield* query.order === "newest"
    ? index.lastPage({ from: first, to: at })
    : index.page({ from: at, to: first + AFTER_ALL }, PAGE_KEYS);
  const convert = (key: string): string =>
    activityKeyOf({ lastActiveMs: timeIn(key), address: addressIn(key, name) });
  return { keys: entries.map(({ key }) => convert(key)), next: next && convert(next) };
}
