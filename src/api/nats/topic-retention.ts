/**
 * Trims the topic stream. JetStream's own limits can't tell settled messages from those that a subscriber lacks, so the stream
 * refuses new messages when it is full, and only the node deletes.
 *
 * Settled messages stay as long as they are young and half of the stream is free, because clients may read the stream too.
 */
import { DiscardPolicy, type JetStreamManager, type StreamInfo } from "@nats-io/jetstream";
import { bytesMaxOf, findMessage } from "./streams.ts";

export interface TopicRetentionPorts {
  readonly jsm: JetStreamManager;
  readonly ageMs: number;
  /** Whether every node that may read the stream trims it. Otherwise a stream that refuses could stay full. */
  isTrimmedByAll(): boolean;
}

/** The topic consumer calls this every second. `settledOf` returns the number up to which all messages are durably settled. */
export async function trimTopics(
  ports: TopicRetentionPorts,
  name: string,
  settledOf: (info: StreamInfo) => Promise<number>,
): Promise<StreamInfo> {
  const { streams } = ports.jsm;
  let info = await streams.info(name);
  let upTo = Math.max(lastInExcess(info), await lastExpired(ports, info));
  const settled = upTo > 0 ? await settledOf(info) : 0;
  while ((upTo = Math.min(upTo, settled)) >= Math.max(1, info.state.first_seq)) {
    const { purged } = await streams.purge(name, { seq: upTo + 1 });
    info = await streams.info(name);
    upTo = purged > 0 ? lastInExcess(info) : 0;
  }
  return info;
}

/** Earlier releases let JetStream delete, and set that at each start. Called after a trim, so that the stream has free space. */
export async function disableJetStreamDeletion(
  ports: TopicRetentionPorts,
  { config }: StreamInfo,
): Promise<void> {
  const deletes = config.discard !== DiscardPolicy.New || config.max_age > 0;
  if (!deletes || !ports.isTrimmedByAll()) return;
  await ports.jsm.streams.update(config.name, { discard: DiscardPolicy.New, max_age: 0 });
}

/** Estimates the last message to delete, as the stream tells only its whole size. Returns 0 if half of it is free. */
function lastInExcess(info: StreamInfo): number {
  const { first_seq: first, last_seq: last, bytes } = info.state;
  const excess = bytes - bytesMaxOf(info) / 2;
  return excess > 0 ? first + Math.floor(((last - first) * excess) / bytes) : 0;
}

/** Returns 0 if no message is too old. */
async function lastExpired(
  { jsm, ageMs }: TopicRetentionPorts,
  { config, state }: StreamInfo,
): Promise<number> {
  const keptFrom = new Date(Date.now() - ageMs);
  if (state.messages === 0 || new Date(state.first_ts) >= keptFrom) return 0;
  const query = { start_time: keptFrom.toISOString(), next_by_subj: ">" };
  const young = await findMessage(jsm, config.name, query);
  return young === null ? state.last_seq : young.seq - 1;
}
