/** Counts the topic messages that a server on JetStream would publish from its log. A server on the embedded storage never does. */
import type { BackupEntry } from "../../base/backup-format.ts";
import { asBuffer } from "../../base/bytes.ts";
import { isSuperseded, readFrameHeader } from "../../storage/frame-codec.ts";
import { partitionsOf, type Storage } from "../../storage/index.ts";
import { matchesTopic } from "../agent/topics.ts";
import type { Cursors } from "../contract/events.ts";
import { readRevision } from "../deploy/agent-records.ts";
import { REVISION_PREFIX } from "../deploy/agent-registry.ts";
import { eventsOf } from "./emitted-events.ts";
import { partitionOfCursor, readCursors } from "./event-cursors.ts";

export class UnpublishedTopics {
  readonly #cursors: ReadonlyMap<number | undefined, number>;
  /** Number of the events after the cursors, by their topic. */
  readonly #events = new Map<string, number>();
  readonly #patterns = new Set<string>();

  constructor(cursors: Cursors) {
    const all = Object.entries(cursors);
    this.#cursors = new Map(all.map(([key, frame]) => [partitionOfCursor(key), frame]));
  }

  static async countIn(storage: Storage): Promise<number> {
    const topics = new UnpublishedTopics(await readCursors(storage.records));
    for (const { key, value } of await storage.records.list(REVISION_PREFIX))
      topics.add({ head: { kind: "record", key }, body: value });
    for (const partition of Array(await partitionsOf(storage)).keys()) {
      const from = (topics.#cursors.get(partition) ?? 0) + 1;
      for await (const { sequence, frame } of storage.log.scan(partition, from))
        topics.add({ head: { kind: "frame", partition, sequence }, body: frame });
    }
    return topics.count;
  }

  /** An upper bound: it has the events of all agents on each topic that some revision publishes to. */
  get count(): number {
    const patterns = [...this.#patterns];
    return [...this.#events]
      .filter(([topic]) => patterns.some((pattern) => matchesTopic(pattern, topic)))
      .reduce((sum, [, count]) => sum + count, 0);
  }

  add({ head, body }: BackupEntry): void {
    if (head.kind === "record" && head.key.startsWith(REVISION_PREFIX)) {
      for (const pattern of readRevision(body).manifest.publish ?? []) this.#patterns.add(pattern);
    }
    if (head.kind !== "frame" || head.sequence <= (this.#cursors.get(head.partition) ?? 0)) return;
    const frame = asBuffer(body);
    const header = readFrameHeader(frame);
    if (isSuperseded(header, head.sequence)) return;
    for (const { topic } of eventsOf(frame, header))
      this.#events.set(topic, (this.#events.get(topic) ?? 0) + 1);
  }
}
