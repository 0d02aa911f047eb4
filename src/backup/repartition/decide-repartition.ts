/** Plans a repartition and decides it, unless a node has used the storage meanwhile. */
import { CaxtonError } from "../../base/errors.ts";
import { encodeJson, REPARTITION, type Storage } from "../../storage/index.ts";
import {
  type PlannedRepartition,
  planRepartition,
  type RepartitionRequest,
} from "./plan-repartition.ts";

export interface DecisionRequest extends RepartitionRequest {
  /** Whether a node answers that uses the storage. */
  isInUse(): Promise<boolean>;
  /** Keeps NATS clients from sending, because the stream would give their sends to the old partitions. The next start ends that. */
  closeSends(): Promise<void>;
  readonly faultPoint?: ((name: string) => void) | undefined;
}

/** Afterwards, the caller opens the storage with the new number of partitions, and calls `finishRepartition`. */
export async function decideRepartition(
  storage: Storage,
  request: DecisionRequest,
): Promise<PlannedRepartition> {
  const { partitions, faultPoint } = request;
  if (await request.isInUse()) throw inUse();
  if (request.isDryRun) return planRepartition(storage, request);
  // A node that starts from now on deletes this record.
  const revision = (await REPARTITION.write(storage, { partitions }, null))!;
  await request.closeSends();
  const planned = await planRepartition(storage, request);
  const plan = await storage.blobs.put(encodeJson(planned.plan));
  faultPoint?.("repartition.planned");
  for (const [partition, { lastFrameNo }] of planned.logs.entries())
    if ((await storage.log.lastSequence(partition)) !== lastFrameNo) throw inUse();
  if (await request.isInUse()) throw inUse();
  if (!(await REPARTITION.write(storage, { partitions, plan }, revision))) throw inUse();
  faultPoint?.("repartition.decided");
  // On JetStream, more logs mean less space for each, and the history may not fit into it.
  for (const [partition, { floor }] of planned.logs.entries())
    await storage.log.trim(partition, floor);
  return planned;
}

function inUse(): CaxtonError {
  const text = "A node uses the storage. Stop all nodes first. The partitions are unchanged.";
  return new CaxtonError("STORAGE_LOCKED", text);
}
