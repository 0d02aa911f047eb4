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
  /** Keeps NATS clients from sending, because the stream would give their sends to the old partitions. A starting node lets them send again. */
  closeSends(): Promise<void>;
  readonly faultPoint?: ((name: string) => void) | undefined;
}

/** Afterwards, the caller calls `shrinkOldLogs`, opens the storage with the new number of partitions, and calls `finishRepartition`. */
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
  for (const [partition, lastFrameNo] of planned.ends.entries())
    if ((await storage.log.lastSequence(partition)) !== lastFrameNo) throw inUse();
  if (await request.isInUse()) throw inUse();
  if (!(await REPARTITION.write(storage, { partitions, plan }, revision))) throw inUse();
  faultPoint?.("repartition.decided");
  return planned;
}

function inUse(): CaxtonError {
  const text = "A node uses the storage. Stop all nodes first. The partitions are unchanged.";
  return new CaxtonError("STORAGE_LOCKED", text);
}
