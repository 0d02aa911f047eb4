/** Connects an inspector to the data of a node. */
import { systemClock } from "../../base/clock.ts";
import { systemScheduler } from "../../base/scheduler.ts";
import { keepMsOf } from "../deploy/history-times.ts";
import type { KernelOptions } from "../kernel-options.ts";
import { agentOf, hashAddressText, partitionOf } from "../message/address.ts";
import type { KernelData } from "../node-runtime.ts";
import { Inspector } from "./inspector.ts";
import type { HistoryBounds } from "./seek.ts";
import { storedSource } from "./stored-source.ts";

export function openInspector(options: KernelOptions, data: KernelData): Inspector {
  const { config, storage, retention = () => config.retention } = options;
  const { registry, identity, marks } = data;
  const { partitions, incarnation, eventKey } = identity;
  const bounds = async (address: string): Promise<HistoryBounds> => {
    const partition = partitionOf(hashAddressText(address), partitions);
    const position = (await marks.read()).positionOf(address, partition);
    const agent = registry.named(agentOf(address));
    const keepMs = agent === undefined ? 0 : keepMsOf(registry, agent, retention().logMs);
    return { position, timeMs: systemClock.wallMs() - keepMs };
  };
  return new Inspector({
    start: { partitions, incarnation, eventKey, limits: config.limits },
    source: storedSource(storage),
    bounds,
    scheduler: systemScheduler,
  });
}
