import type { CancelInput, CancelOutcome } from "../../actors/contract/index.ts";
import { escapeAddress } from "../../actors/message/index.ts";
import type { PartitionAccess } from "../../actors/pool/index.ts";
import { requireFeature } from "../../base/cluster-version.ts";
import { CaxtonError } from "../../base/errors.ts";

/** See `MessageOperations.cancel`. */
export async function cancelMessage(
  partitions: PartitionAccess,
  clusterVersion: number,
  input: CancelInput,
): Promise<CancelOutcome> {
  requireFeature(clusterVersion, "cancellation", "Cancelling a message");
  const receiver = escapeAddress(input.receiver);
  // The name of a client has no slash.
  const sender = input.sender?.includes("/") === true ? escapeAddress(input.sender) : input.sender;
  const partition = partitions.of(receiver);
  const answer = await partitions.query({ ...input, kind: "cancel", partition, receiver, sender });
  if (typeof answer === "string") return answer;
  throw new CaxtonError(answer.code, answer.reason);
}
