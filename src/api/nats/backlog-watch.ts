/**
 * Tells the kernel from when NATS holds up messages, so that no actor expires that only looks idle. Asks the streams and not
 * this node's consumers, because the cause may be in another partition or on another node.
 *
 * Owns the times that the kernel has. A check that fails leaves them as they are, which stops expiry there.
 */
import { type DeliveredTimes, NOTHING_DELIVERED } from "../../actors/contract/index.ts";
import type { ApiContext } from "../request.ts";
import { rethrow } from "./outages.ts";
import type { SendConsumers } from "./send-consumers.ts";
import type { TopicConsumer } from "./topic-consumer.ts";

const CHECK_MS = 2000;

/** Returns the function that ends the checks. */
export function watchBacklogs(
  { agents, tasks }: Pick<ApiContext["kernel"], "agents" | "tasks">,
  sends: Pick<SendConsumers, "backlogFromMs" | "ingress">,
  topics: Pick<TopicConsumer, "backlogFromMs">,
): () => Promise<unknown> {
  let times = NOTHING_DELIVERED;
  const report = (changed: Partial<DeliveredTimes>): void => {
    times = { ...times, ...changed };
    sends.ingress.delivered(times);
  };
  const expiring = (): ReturnType<typeof agents.manifests> =>
    agents.manifests().filter(({ expireAfterIdleMs }) => expireAfterIdleMs !== undefined);
  // Both checks read the clock first, because they may miss a message that is stored while they run.
  const checkSends = async (): Promise<void> => {
    if (expiring().length === 0) return;
    const nowMs = Date.now();
    const backlogs = await sends.backlogFromMs().catch(rethrow);
    report({
      sendsMs: new Map(backlogs.map(([partition, ms]) => [partition, Math.min(nowMs, ms)])),
    });
  };
  const checkTopics = async (): Promise<void> => {
    if (!expiring().some(({ subscribe }) => subscribe?.length)) return;
    const nowMs = Date.now();
    report({ topicsMs: Math.min(nowMs, await topics.backlogFromMs().catch(rethrow)) });
  };
  report({});
  const endTasks = [
    tasks.every("checking the backlog of sends", CHECK_MS, checkSends),
    tasks.every("checking the backlog of topics", CHECK_MS, checkTopics),
  ];
  return () => Promise.all(endTasks.map((end) => end()));
}
