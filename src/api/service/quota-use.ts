/** Puts what agents and namespaces use beside their quotas. */
import type { Quota } from "../../actors/index.ts";
import type { QuotaUse } from "../../gen/caxton/v1/quota.ts";
import type { ApiContext } from "../request.ts";

/** Returns the use of an agent in the form `namespace/name`, or of a namespace. */
export type UseReader = (name: string, quota: Quota | undefined) => QuotaUse[];

/** Reads the present use in the whole cluster. */
export async function readUse({ kernel }: ApiContext): Promise<UseReader> {
  const uses = await kernel.quotas.useInCluster();
  return (name, quota) => {
    const use = uses.get(name);
    const row = (key: keyof Quota, used = 0, waitedMs = 0): QuotaUse => {
      return { key, used, quota: quota?.[key] ?? 0, waitedMs };
    };
    return [
      row("fuelPerSecond", use?.fuelPerSecond, use?.waitedForFuelMs),
      row("memoryBytesMax", use?.memoryBytes, use?.waitedForMemoryMs),
      row("actorsMax", use?.actors),
      row("storedBytesMax", use?.storedBytes),
    ];
  };
}
