/** Lists the actors and agents in restored data, to match them against tombstones, which store only a hash. */
import { sleepersOf } from "../../history/index.ts";
import { IGNORED_ENTRIES, type EntryVisitor, visitEntries } from "../../storage/frame-entries.ts";
import { agentOf, receiverOf } from "../../actors/message/index.ts";
import {
  decodeControl,
  deletedBy,
  type PartitionState,
  type RangeSource,
} from "../../actors/partition/index.ts";
import type { Cut, CutRequest } from "./find-cut.ts";
import { type EndsRequest, readEnds } from "./partition-ends.ts";

/** Yields every name whose erasure would remove something from this state. */
export async function* namesIn(blobs: RangeSource, state: PartitionState): AsyncGenerator<string> {
  const { agents, actors, deadLetters } = state;
  yield* agents.keys();
  for (const share of agents.values())
    for await (const addresses of sleepersOf(blobs, state, share)) yield* addresses;
  for (const { address } of actors) yield address;
  for (const { envelope } of deadLetters.values()) {
    const receiver = receiverOf(envelope);
    yield* [receiver, agentOf(receiver)];
  }
}

/** Yields the actor and agent names in the restored data, per partition. Includes names that occur only in frames, because message traces show them. */
export async function* namesInCut(
  request: CutRequest,
  { partitions }: Cut,
): AsyncGenerator<ReadonlySet<string>> {
  for (const [partition, { start, end }] of partitions.entries()) {
    if (end.frameNo === 0) continue;
    const names = new Set<string>();
    const visitor: EntryVisitor = {
      ...IGNORED_ENTRIES,
      accepted: (_flags, _source, _incarnation, _n, frame, offset, length) =>
        void names.add(receiverOf(frame.subarray(offset, offset + length))),
      control: (json) => void names.add(deletedBy(decodeControl(json)) ?? ""),
    };
    const upToCut: EndsRequest = {
      ...request,
      fromMs: Infinity,
      untilMs: Infinity,
      lastFrameNo: end.frameNo,
      visit: (frame, header) => visitEntries(frame, header, visitor),
    };
    const [{ damage }, state] = await readEnds(upToCut, partition, start);
    if (damage !== undefined) throw damage;
    for await (const name of namesIn(request.source.blobs, state)) names.add(name);
    yield names;
  }
}
