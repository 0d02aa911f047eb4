/**
 * Computes the hard limits of the node's child cgroups. A default never takes memory that a part could use without the
 * children, so that an upgrade kills nothing. Only settings do.
 */
import type { Config } from "../config/config-schema.ts";

export const CGROUP_PARTS = ["node", "builds", "nats"] as const;
export type CgroupPart = (typeof CGROUP_PARTS)[number];

export interface HardLimits {
  readonly bytes: number;
  /** Infinity stands for no limit but the machine. */
  readonly cores: number;
}

/** Memory that the code and the heaps of an empty node occupy, and that the other parts therefore never had. */
const NODE_BYTES_MIN = 128 * 1024 * 1024;
/** limits.buildMemoryBytesMax applies to the process of a build, and again to the tool that it runs. */
const PROCESSES_PER_BUILD = 2;

/** `whole` has the lowest limits of the delegated cgroup, of its ancestors and of the machine's memory. */
export function limitsOfParts(
  whole: HardLimits,
  machineCores: number,
  { cgroup, limits }: Pick<Config, "cgroup" | "limits">,
): Record<CgroupPart, HardLimits> {
  const besideNode = Math.max(whole.bytes - NODE_BYTES_MIN, whole.bytes / 2);
  const buildsBytes = limits.buildsMax * PROCESSES_PER_BUILD * limits.buildMemoryBytesMax;
  const buildsCores = Math.max(1, Math.min(whole.cores, machineCores) / 2);
  const of = (part: CgroupPart, bytes: number, cores: number): HardLimits => ({
    bytes: Math.floor(Math.min(whole.bytes, cgroup[part].memoryBytesMax ?? bytes)),
    cores: Math.min(whole.cores, cgroup[part].coresMax ?? cores),
  });
  return {
    node: of("node", whole.bytes, whole.cores),
    builds: of("builds", Math.min(buildsBytes, besideNode), buildsCores),
    nats: of("nats", besideNode, whole.cores),
  };
}
