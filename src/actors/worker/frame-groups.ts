/**
 * Sends the partitions' frames to the main thread, which appends them to the log, and learns when they are durable.
 *
 * Owns the groups of frames in flight. The frames that are ready at the same time leave as one group, and later frames
 * wait until this group is durable, because large groups cost less. While several agents have turns, each frame leaves at
 * once and is a group of its own, so that no agent waits for the frames of another.
 */
import { invariant } from "../../base/assert.ts";
import { InFlight } from "../../base/collections/in-flight.ts";
import type { SealedFrame } from "../partition/frames/frame-pipeline.ts";
import type { FairShares } from "../partition/turns/fair-shares.ts";
import type { HostedPartition } from "./hosted-partition.ts";
import type { Relays } from "./relays.ts";
import { messagesOf, type ShardOutput } from "./shard-output.ts";

interface Group {
  readonly frames: readonly SealedFrame[];
  /** The observation for which the main thread got the messages of the frames; 0 if there was none. */
  readonly observation: number;
}

export interface FrameGroupsPorts {
  /** The partitions that the worker runs, by id. */
  readonly partitions: ReadonlyMap<number, HostedPartition>;
  readonly output: ShardOutput;
  readonly relays: Relays;
  readonly shares: FairShares;
  /** Number of partitions of the server. */
  readonly partitionCount: number;
}

export class FrameGroups {
  private readonly ports: FrameGroupsPorts;
  private readonly inFlight = new InFlight<Group>();
  private observation = 0;

  constructor(ports: FrameGroupsPorts) {
    this.ports = ports;
  }

  /** From now on, the main thread gets the messages of committed frames for this observation. 0 stops this. */
  observe(observation: number): void {
    this.observation = observation;
    if (observation === 0) return;
    const { partitions, output } = this.ports;
    const frames = [...partitions.values()].map(({ processor }): [number, number] => [
      processor.id,
      processor.frames.committedFrameNo,
    ]);
    output.post({ kind: "observing", observation, frames }, []);
  }

  /** Sends the frames that are ready. Called after each batch. */
  submit(): void {
    const { partitions, shares } = this.ports;
    const { isShared } = shares;
    if (!this.inFlight.isEmpty && !isShared) return;
    const frames: SealedFrame[] = [];
    for (const { processor, phase } of partitions.values()) {
      if (phase === "recovered") continue;
      const { frames: pipeline } = processor;
      // Writes only a frame that references a checkpoint, because the log can be trimmed after this frame, or one that the
      // checkpoint waits for. A failed replay may have quarantined an actor.
      const makesSpace = pipeline.referencesCheckpoint || pipeline.isQuiescing;
      if (phase === "making-space" && !makesSpace) continue;
      const sealed = phase === "opening" ? pipeline.sealEpochOnce() : pipeline.seal(isShared);
      if (sealed !== undefined) frames.push(sealed);
    }
    if (isShared) for (const frame of frames) this.send([frame]);
    else if (frames.length > 0) this.send(frames);
  }

  private send(frames: readonly SealedFrame[]): void {
    const { observation } = this;
    const group = this.inFlight.add({ frames, observation });
    this.ports.output.group(group, frames, observation, this.ports.partitionCount);
  }

  /** Called when all frames of the group are durable. */
  committed(number: number): void {
    const { partitions, output, relays, shares, partitionCount } = this.ports;
    const group = this.inFlight.take(number);
    invariant(group !== undefined, "a group in flight has committed");
    const { frames, observation } = group;
    const isNew = this.observation !== 0 && this.observation !== observation;
    for (const sealed of frames) {
      const partition = partitions.get(sealed.partition);
      // The partition was closed meanwhile. Its next owner sends the messages of this frame.
      if (partition === undefined) continue;
      if (isNew) {
        const messages = messagesOf(sealed, this.observation, partitionCount);
        output.post(messages, [messages.bytes.buffer]);
      }
      const frame = partition.processor.frames.committed(sealed.frameNo);
      shares.saved(frame.written);
      partition.stream.retry();
      relays.committed(partition, frame, sealed.frame);
    }
    // Answers to clients may wait in the next frames. They should not wait for the next batch, too.
    if (shares.isShared) this.submit();
  }
}
