/** Answers the requests of other nodes, and those that the router of this node passes to its own partitions. */
import type { PartitionHost } from "../actors/pool/index.ts";
import { CaxtonError } from "../base/errors.ts";
import type { NewestTable } from "./placement/newest-table.ts";
import type { Answer, NodeRequestKind, NodeRequests } from "./transport/node-messages.ts";

export interface AnswerPorts {
  readonly host: PartitionHost;
  readonly placement: Pick<NewestTable, "version" | "followUpTo">;
  drain(isDraining: boolean): void;
  transferLeadership(to: string): void;
}

type Answers = {
  readonly [K in NodeRequestKind]: (
    request: NodeRequests[K]["request"],
  ) => Promise<NodeRequests[K]["answer"]>;
};

export function createAnswer(ports: AnswerPorts): Answer {
  const { host, placement } = ports;
  const { own, partitions } = host;
  /**
   * Waits until the partition is open here, if this node owns it. The caller may know the newest table before this node
   * does. Refusing its messages meanwhile could change their order.
   */
  const untilOpen = async (partition: number, version: number): Promise<void> => {
    await placement.followUpTo(version);
    await partitions.partition(partition).untilOpen();
  };
  /** The wait of the newest call to each partition. A later call waits behind it, also if the partition is open by then. */
  const waits = new Map<number, Promise<unknown>>();
  const asOwner = <T>(partition: number, version: number, call: () => Promise<T>): Promise<T> => {
    const earlier = waits.get(partition);
    const isKnown = earlier === undefined && placement.version >= version;
    if (isKnown && partitions.partition(partition).untilOpen() === undefined) return call();
    const opening = untilOpen(partition, version);
    const wait = Promise.allSettled([opening, earlier?.then(() => undefined)]);
    waits.set(partition, wait);
    return wait.then(([opened]) => {
      if (waits.get(partition) === wait) waits.delete(partition);
      if (opened.status === "rejected") throw opened.reason;
      return call();
    });
  };
  const answers: Answers = {
    send: ({ partition, version, input, ticket }) =>
      asOwner(partition, version, () => own.send(input, ticket)),
    ask: ({ partition, version, input }) => asOwner(partition, version, () => own.ask(input)),
    query: (query) => asOwner(query.partition, 0, () => own.query(query)),
    control: ({ partition, control }) =>
      asOwner(partition, 0, () => own.control(partition, control)),
    "node-status": () => host.kernel().node.status(),
    rates: async () => host.kernel().node.rates(),
    "supervisor-tree": (options) => host.kernel().node.supervisorTree(options),
    "agent-log": async (part) => host.kernel().agentLogs.part(part),
    drain: async ({ isDraining }) => ports.drain(isDraining),
    "transfer-leadership": async ({ to }) => ports.transferLeadership(to),
    release: async ({ partition, version }) => {
      await placement.followUpTo(version);
      await partitions.partition(partition).settled();
    },
    receipt: () => Promise.resolve(undefined),
    "log-ends": async ({ version }) => {
      await placement.followUpTo(version);
      return partitions.logEnds();
    },
  };
  return (kind, request) => {
    if (Object.hasOwn(answers, kind)) return answers[kind](request);
    throw new CaxtonError("INTERNAL", `This node does not know the request "${kind}".`);
  };
}
