/** Jobs that scan the log and rebuild no actor: traces, and the changes of key-value state. */
import { systemClock } from "../../base/clock.ts";
import { ignoring } from "../../base/errors.ts";
import type { StateChange, Trace, TraceRoot, TraceSearch } from "../../actors/contract/index.ts";
import {
  type Tombstone,
  Deletions,
  type LogGap,
  scanInTimeOrder,
  type ScannedFrame,
  type ScanRange,
} from "../../actors/log/index.ts";
import { MessageTrace } from "./message-trace.ts";
import { type Search, searchBackwards } from "./search-backwards.ts";
import { type Logged, type LoggedEnd, type LoggedRestore, StateHistory } from "./state-history.ts";
import { type Actor, keysThatDiffer } from "../../actors/partition/index.ts";
import type { Past } from "../rebuild/past.ts";
import { JobPacer } from "../views/pace.ts";

/** The range of a partition's frames that is in the node's storage. Scans skip the archive, because with it they would rarely finish in time. */
export interface StoredRange {
  readonly partition: number;
  readonly first: number;
  readonly last: number;
}

/** Position of a state change: its frame, and its index among the changes in that frame. */
export interface ChangeOffset {
  readonly frame: number;
  readonly ordinal: number;
}

interface TraceRequest extends TraceSearch {
  readonly root: TraceRoot;
  readonly ranges: readonly StoredRange[];
  readonly tombstones: ReadonlyMap<string, Tombstone>;
}

export async function* trace(past: Past, request: TraceRequest): AsyncGenerator<Trace> {
  const { root, ranges, scopes } = request;
  const endMs = systemClock.monotonicMs() + request.timeoutMs;
  const deletions = new Deletions(request.tombstones);
  const options = { root, scopes, deletions, partitions: ranges.length };
  const search: Search = async (wanted, seen) => {
    const fill = async (pass: MessageTrace): Promise<Trace> => {
      const { events } = pass;
      let complete = true;
      const skipped = (): void => void (complete = false);
      for await (const frame of storedFrames(past, ranges, wanted, skipped)) {
        seen?.(frame);
        pass.add(frame);
        if (pass.isFull || systemClock.monotonicMs() > endMs) return { events, complete: false };
      }
      return { events, complete };
    };
    const first = new MessageTrace(options);
    const found = await fill(first);
    return found.complete && first.needsSecondPass ? fill(new MessageTrace(options, first)) : found;
  };
  yield await (request.isNewestFirst
    ? searchBackwards(ranges, search, root.id)
    : search(ranges.map(wholeLog)));
}

interface StateChangesRequest {
  readonly address: string;
  readonly prefix: string;
  readonly pageSize: number;
  readonly after: ChangeOffset;
  readonly range: StoredRange;
}

export async function* stateChanges(
  past: Past,
  { address, prefix, pageSize, after, range }: StateChangesRequest,
): AsyncGenerator<{ items: StateChange[]; next: ChangeOffset | undefined }> {
  const found: { change: StateChange; offset: ChangeOffset }[] = [];
  let [frame, ordinal] = [0, 0];
  const { position } = await past.ports.bounds(address);
  const logged: Logged[] = [];
  const begin = (): StateHistory =>
    new StateHistory(address, prefix, position, (each) => {
      if (each.frame >= after.frame) logged.push(each);
    });
  let history = begin();
  // Called if the log was trimmed during the scan. Drops the changes found so far, so that the list has no hole and begins at the new start of the log.
  const skipped = (): void => {
    found.length = 0;
    history = begin();
  };
  for await (const scanned of storedFrames(past, [range], [wholeLog(range)], skipped)) {
    history.add(scanned);
    for (const each of logged.splice(0)) {
      const changes = await changesOf(past, address, each);
      for (const change of changes.filter(({ key }) => key.startsWith(prefix))) {
        ordinal = change.frame === frame ? ordinal + 1 : 0;
        frame = change.frame;
        if (frame > after.frame || ordinal > after.ordinal)
          found.push({ change, offset: { frame, ordinal } });
      }
    }
    if (found.length > pageSize) break;
  }
  const items = found.slice(0, pageSize).map(({ change }) => change);
  yield { items, next: found.length > pageSize ? found[pageSize - 1]?.offset : undefined };
}

async function changesOf(past: Past, address: string, logged: Logged): Promise<StateChange[]> {
  if ("keys" in logged) return endedState(past, address, logged);
  return "position" in logged ? restoredState(past, address, logged) : [logged];
}

/** Returns undefined if the position is older than the retained history. */
async function actorBefore(
  past: Past,
  address: string,
  position: number,
): Promise<Actor | undefined> {
  const before = await past
    .open(address, { kind: "position", position })
    .catch(ignoring("HISTORY_UNAVAILABLE"));
  await before?.close();
  return before?.actor;
}

/** Returns the deletions at the end of an actor. An idle actor has set its keys long before the log begins, so it is rebuilt. */
async function endedState(
  past: Past,
  address: string,
  { position, keys, hasAllKeys, ...logged }: LoggedEnd,
): Promise<StateChange[]> {
  const actor = hasAllKeys ? undefined : await actorBefore(past, address, position);
  const all = actor ? Array.from(actor.state.keys(), keyText) : keys;
  return all.map((key) => ({ key, value: undefined, messageId: "", performative: "", ...logged }));
}

function keyText(storedKey: string): string {
  return Buffer.from(storedKey, "latin1").toString();
}

/** Returns the keys that a rollback to a restore point changed. Empty if the rollback is older than the retained history. */
async function restoredState(
  past: Past,
  address: string,
  { position, ...logged }: LoggedRestore,
): Promise<StateChange[]> {
  const before = await actorBefore(past, address, position);
  if (before === undefined) return [];
  const { state, restorePoint } = before;
  const restored = restorePoint!.saved.state;
  return keysThatDiffer(state, restored).map((storedKey) => {
    const [key, value] = [keyText(storedKey), restored.get(storedKey)];
    const cause = { messageId: "", sender: "restore", performative: "" };
    return { key, value: value && Uint8Array.from(value), ...logged, ...cause };
  });
}

function wholeLog({ partition }: StoredRange): ScanRange {
  return { partition, from: 1, to: Infinity };
}

/** Scans the `wanted` ranges, one per item of `stored` and in the same order. Calls `skipped` if frames are trimmed before the scan reaches them. */
async function* storedFrames(
  past: Past,
  stored: readonly StoredRange[],
  wanted: readonly ScanRange[],
  skipped: () => void,
): AsyncGenerator<ScannedFrame> {
  const pacer = new JobPacer(past);
  const ranges = wanted.map(({ partition, from, to }, i) => ({
    partition,
    from: Math.max(from, stored[i]!.first),
    to,
  }));
  const onGap = ({ first }: LogGap, { from }: ScanRange): void => {
    if (first > from) skipped();
  };
  for await (const frame of scanInTimeOrder(past.ports.source.log, ranges, onGap)) {
    yield frame;
    await pacer.isDue();
  }
}
