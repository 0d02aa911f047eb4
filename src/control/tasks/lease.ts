/** The text by which a program names an attempt. It has the hash of the actor's address, because a split changes the partition. */
import { partitionOf } from "../../actors/message/index.ts";
import type { LeaseReport } from "../../actors/partition/index.ts";
import { CaxtonError } from "../../base/errors.ts";

export interface Lease extends Pick<LeaseReport, "ask" | "stream" | "claim"> {
  readonly partition: number;
}

const LEASE = /^(\d{1,10})-(\d{1,15})-(\d{1,10})-(\d{1,15})$/;

export function leaseText(hash: number, ask: number, stream: number, claim: number): string {
  return `${hash}-${ask}-${stream}-${claim}`;
}

export function parseLease(text: string, partitions: number): Lease {
  const [, hash, ask, stream, claim] = LEASE.exec(text)?.map(Number) ?? [];
  if (hash === undefined)
    throw new CaxtonError("INVALID_ARGUMENT", "A lease in the request was not issued by a node.");
  return { partition: partitionOf(hash, partitions), ask: ask!, stream: stream!, claim: claim! };
}
