/**
 * Refuses a node whose settings contradict those of the running cluster. The settings of the cluster are a record in the
 * storage, which the first node writes. A node may replace the record while no other node is alive, so operators change a
 * setting by stopping all nodes.
 *
 * Other modules check the rest: `partitions.count` is compared with the stored data, and nodes with another
 * `storage.nats.cluster` don't see each other.
 */
import type { Config } from "../base/config/config-schema.ts";
import { type Finding, invalidConfig } from "../base/errors.ts";
import { JsonRecord, type Storage } from "../storage/index.ts";

const SETTINGS = new JsonRecord<Settings>("cluster/settings");

export type SharingConfig = Pick<Config, "cluster" | "storage" | "limits">;
type Settings = Readonly<Record<string, string | number>>;

function sharedOf({ cluster, storage, limits }: SharingConfig): Settings {
  return {
    "cluster.mode": cluster.mode,
    "cluster.standbys": cluster.standbys,
    "storage.nats.durability": storage.nats.durability,
    // Any node may deploy an agent that another one runs, and nodes of earlier releases take no more than their own limits.
    "limits.effectsBytesMax": limits.effectsBytesMax,
    "limits.frameBytesMax": limits.frameBytesMax,
  };
}

/**
 * Rejects with INVALID_CONFIG if a setting has another value than in the cluster. Nodes that start at the same time don't
 * know of each other yet, so each node calls this again when it has joined the others.
 */
export async function checkSharedSettings(
  storage: Pick<Storage, "records">,
  config: SharingConfig,
  isAlone: () => boolean,
): Promise<void> {
  const own = sharedOf(config);
  await SETTINGS.update(storage, (found = {}) => {
    const findings = differences(own, found);
    if (findings.length > 0 && !isAlone()) throw invalidConfig(findings);
    const isStored = Object.entries(own).every(([at, value]) => found[at] === value);
    return isStored ? undefined : { ...found, ...own };
  });
}

/** Settings that one of the two does not have are no difference: nodes of a newer version may share more settings. */
function differences(own: Settings, found: Settings): Finding[] {
  return Object.entries(own).flatMap(([at, value]) => {
    const other = found[at];
    if (other === undefined || other === value) return [];
    const message = `is ${value} here, but ${other} on the running nodes of the cluster`;
    const hint = `Set it to ${other}. To change it for all nodes, stop all of them first.`;
    return [{ at, message, hint }];
  });
}
