import type {
  OpenTask,
  ProgramEvents,
  ProgramOffer,
  ProgramSession,
  QueueInfo,
  QueueOperations,
} from "../../actors/contract/index.ts";
import { plainAddress } from "../../actors/message/index.ts";
import { missingFeature, supports } from "../../base/cluster-version.ts";
import { maxOf, sum } from "../../base/collections/long-lists.ts";
import { CaxtonError, ERRORS } from "../../base/errors.ts";
import { ProgramLink } from "./program-link.ts";
import { QueueDispatcher } from "./queue-dispatcher.ts";
import type { QueuePorts } from "./queue-ports.ts";
import { publicFacts } from "./task-facts.ts";

export interface QueueAdminPorts extends QueuePorts {
  clusterVersion(): number;
  /** Returns the partitions that are open on this node. */
  ownPartitions(): readonly number[];
}

export class QueueAdmin implements QueueOperations {
  readonly #ports: QueueAdminPorts;
  readonly #dispatchers = new Map<string, QueueDispatcher>();

  constructor(ports: QueueAdminPorts) {
    this.#ports = ports;
  }

  serve(offer: ProgramOffer, events: ProgramEvents): ProgramSession {
    // Retryable, because programs often start together with a new cluster, whose version rises only when all nodes run.
    const old = missingFeature(this.#ports.clusterVersion(), "tasks", "Serving a queue");
    if (old !== undefined)
      throw new CaxtonError("NOT_READY", `${old.message} ${ERRORS[old.code].hint}`);
    const dispatcher = this.#dispatchers.getOrInsertComputed(
      offer.queue,
      (queue) => new QueueDispatcher(this.#ports, queue, () => this.#dispatchers.delete(queue)),
    );
    const link = new ProgramLink(this.#ports, offer, events, dispatcher);
    dispatcher.add(link);
    return link;
  }

  async list(isOwn = false): Promise<QueueInfo[]> {
    const { partitions } = this.#ports;
    const answers = await Promise.all(
      (isOwn ? this.#ports.ownPartitions() : partitions.ids).map((partition) =>
        partitions
          .query({ kind: "queues", partition, allowsStale: isOwn })
          .catch((error: unknown) => {
            // One partition that can't answer must not freeze the metrics of the others.
            if (isOwn) return undefined;
            throw error;
          }),
      ),
    );
    const shares = answers.flatMap((each) => each ?? []);
    const queues = Array.from(
      Map.groupBy(shares, ({ queue }) => queue),
      ([queue, parts]): QueueInfo => {
        const all = (name: Exclude<keyof QueueInfo, "queue">): number[] =>
          parts.map((part) => part[name]);
        return {
          queue,
          waiting: sum(all("waiting")),
          running: sum(all("running")),
          oldestWaitingMs: Math.ceil(maxOf(all("oldestWaitingMs"))),
          programs: sum(all("programs")),
          slots: sum(all("slots")),
          queueSlots: sum(all("queueSlots")),
        };
      },
    );
    return queues.sort((a, b) => (a.queue < b.queue ? -1 : 1));
  }

  async tasks(queue: string, max: number): Promise<OpenTask[]> {
    const { partitions } = this.#ports;
    if (!supports(this.#ports.clusterVersion(), "tasks")) return [];
    const answers = await Promise.all(
      partitions.ids.map((partition) => partitions.query({ kind: "tasks", partition, queue, max })),
    );
    const oldest = answers.flat().sort((a, b) => b.ageMs - a.ageMs);
    return oldest.slice(0, max).map((task) => ({
      ...publicFacts(task),
      sender: plainAddress(task.sender),
      ageMs: Math.max(0, Math.round(task.ageMs)),
      attempts: task.failures + Number(task.program !== undefined),
      program: task.program,
      retryInMs: Math.ceil(task.retryInMs),
      lastError: task.lastError,
    }));
  }
}
