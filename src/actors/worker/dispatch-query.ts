import { CaxtonError } from "../../base/errors.ts";
import { isReading, readAnswer } from "../partition/actor-queries.ts";
import { answerQuery, partitionCounts, type WorkerQueryKind } from "../partition/queries.ts";
import type { Query, QueryAnswers } from "../partition/query-protocol.ts";
import { addressOf } from "../partition/control.ts";
import { TASK_QUERIES } from "../partition/tasks/task-protocol.ts";
import type { HostedPartition } from "./hosted-partition.ts";
import { nextWorkOf } from "./next-work.ts";
import type { WorkerQuotas } from "./quotas/worker-quotas.ts";

export interface QueryPorts {
  readonly quotas: WorkerQuotas;
  partition(id: number): HostedPartition;
}

type Handlers = {
  [K in WorkerQueryKind]: (
    query: Query<K>,
    ports: QueryPorts,
    reply: (answer: QueryAnswers[K]) => void,
  ) => void;
};

const HANDLERS: Handlers = {
  "quota-use": ({ isAll }, { quotas }, reply) => reply(quotas.use(isAll)),
  "quota-grants": (query, { quotas }, reply) => {
    quotas.takeGrants(query);
    reply(undefined);
  },
  "next-work": (query, ports, reply) => reply(nextWorkOf(ports.partition(query.partition), query)),
  stall: ({ partition, address, limits }, ports, reply) => {
    const { stream, phase } = ports.partition(partition);
    reply(phase === "open" ? stream.stalls.check(address, limits) : undefined);
  },
  replaceable: ({ partition, address }, ports, reply) => {
    const { replacements, frames } = ports.partition(partition).processor;
    const actor = replacements.describe(address);
    frames.afterCommit(() => reply(actor));
  },
  replace: (query, ports, reply) =>
    ports.partition(query.partition).processor.replacements.replace(query, reply),
  cancel: (query, ports, reply) =>
    ports.partition(query.partition).processor.cancellations.cancel(query, reply),
  "task-poll": (query, ports, reply) =>
    ports.partition(query.partition).processor.tasks.poll(query, reply),
  "task-claim": (query, ports, reply) =>
    ports.partition(query.partition).processor.tasks.claim(query, reply),
  "task-reports": (query, ports, reply) =>
    ports.partition(query.partition).processor.tasks.attempts.report(query, reply),
  "task-program": (query, ports, reply) => {
    const { tasks, clock } = ports.partition(query.partition).processor;
    reply(tasks.programs.update(query, clock.servedMs()));
  },
  rehearse: ({ partition, revision, actorsMax }, ports, reply) => {
    const { processor } = ports.partition(partition);
    processor.rehearsals.start(processor.ports.revision(revision), actorsMax, reply);
  },
  renew: (query, ports, reply) => reply(ports.partition(query.partition).checkpointer.renew(query)),
  "renewal-obstacles": ({ partition }, ports, reply) =>
    reply(ports.partition(partition).checkpointer.renewalObstacles),
  status: ({ partition }, ports, reply) => {
    const { processor, upkeep, checkpointer } = ports.partition(partition);
    const counts = {
      ...partitionCounts(processor),
      awakeBytes: upkeep.awakeBytes,
      isCheckpointing: checkpointer.isInProgress,
    };
    processor.frames.afterCommit(() => reply(counts));
  },
  blobs: ({ partition }, ports, reply) => {
    const { processor, checkpointer } = ports.partition(partition);
    const { blobs } = checkpointer;
    processor.frames.afterCommit(() => reply(blobs));
  },
};

/** Answers a query by calling `reply` once, with an error if its actor can't be read. If the answer contains state that is written to the log, `reply` is called when that state is durable. */
export function dispatchQuery(
  ports: QueryPorts,
  query: Query,
  reply: (answer: unknown) => void,
): void {
  // A partition that is still making space in a full log has not put its tasks into queues, and would take all leases for ended.
  if (
    TASK_QUERIES.has(query.kind) &&
    !ports.partition(query.partition).processor.state.local.tasks
  ) {
    reply(new CaxtonError("PARTITION_UNAVAILABLE", `Partition ${query.partition} is opening.`));
    return;
  }
  const address = wokenBy(ports, query);
  if (address === undefined) {
    answer(ports, query, reply);
    return;
  }
  const { waker } = ports.partition(query.partition).processor;
  waker.whenKnown(address, () => {
    // A dead letter is shown even then. Its retry is refused.
    const damage = query.kind === "dead-letter" ? undefined : waker.damageOf(address);
    if (damage === undefined) answer(ports, query, reply);
    else reply(damage);
  });
}

/** Returns the address of the actor that the query wakes, because a change of this actor follows. */
function wokenBy(ports: QueryPorts, query: Query): string | undefined {
  if (query.kind === "replaceable" || query.kind === "replace") return query.address;
  if (query.kind !== "dead-letter") return undefined;
  const { state } = ports.partition(query.partition).processor;
  return addressOf(state, { kind: "dead-letter-retry", seq: query.seq });
}

function answer(ports: QueryPorts, query: Query, reply: (answer: unknown) => void): void {
  if (hasHandler(query)) {
    handle(query, ports, reply);
    return;
  }
  const { processor } = ports.partition(query.partition);
  const whenDurable = (value: unknown): void => processor.frames.afterCommit(() => reply(value));
  if (isReading(query)) processor.waker.readings.run(readAnswer(processor, query), whenDurable);
  else whenDurable(answerQuery(processor, query));
}

function hasHandler(query: Query): query is Query<WorkerQueryKind> {
  return query.kind in HANDLERS;
}

function handle<K extends WorkerQueryKind>(
  query: Query<K>,
  ports: QueryPorts,
  reply: (answer: unknown) => void,
): void {
  HANDLERS[query.kind](query, ports, reply);
}
