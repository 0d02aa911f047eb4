/** Checks that the members of each supervision group are in one partition. */
import type { Finding } from "../../base/errors.ts";
import {
  formatAddress,
  hashAddressText,
  partitionOf as partitionOfHash,
} from "../message/address.ts";
import type { AgentManifest } from "./manifest.ts";

/**
 * Returns a finding for each group whose members are in several partitions. The finding suggests other keys that are in
 * one partition.
 */
export function groupPartitionFindings(manifest: AgentManifest, partitions: number): Finding[] {
  const { namespace, name: agent } = manifest;
  const partitionOf = (key: string): number =>
    partitionOfHash(hashAddressText(formatAddress({ namespace, agent, key })), partitions);
  return manifest.supervision.groups.flatMap((group, index) => {
    const [first, ...others] = group.members;
    const home = partitionOf(first!);
    const misplaced = others.filter((key) => partitionOf(key) !== home);
    if (misplaced.length === 0) return [];
    const found = group.members.map((key) => `"${key}" in ${partitionOf(key)}`).join(", ");
    const renamed = misplaced.map((key) => `"${keyIn(home, key, partitionOf)}" for "${key}"`);
    return [
      {
        at: `spec.supervision.groups.${index}.members`,
        message: `the members of "${group.name}" must be in one partition: ${found}`,
        hint: `Keys in partition ${home}: ${renamed.join(", ")}.`,
      },
    ];
  });
}

/** Returns the first of the keys `key-1`, `key-2` and so on that is in the partition. */
function keyIn(partition: number, key: string, partitionOf: (key: string) => number): string {
  for (let suffix = 1; ; suffix++) {
    const candidate = `${key}-${suffix}`;
    if (partitionOf(candidate) === partition) return candidate;
  }
}
