/** Connects an inspector to the data of a node. */
import { systemClock } from "../../base/clock.ts";
import { systemScheduler } from "../../base/scheduler.ts";
import { keepMsOf } from "../deploy/history-times.ts";
import type { KernelOptions } from "../kernel-options.ts";
import { agentOf } from "../message/address.ts";
import type { KernelData } from "../node-runtime.ts";
import { Inspector } from "./inspector.ts";
import type { HistoryBounds } from "./seek.ts";
import { storedSource } from "./stored-source.ts";

export function openInspector(options: KernelOptions, data: KernelData): Inspector {
  const { config, storage, retention = () => config.retention } = options;
  const { registry, identity } = data;
  const { partitions, incarnation, eventKey } = identity;
  const bounds = (address: string): Promise<HistoryBounds> => {
    const agent = registry.named(agentOf(address));
    const keepMs = agent === undefined ? 0 : keepMsOf(registry, agent, retention().logMs);
    return Promise.resolve({ position: 0, timeMs: systemClock.wallMs() - keepMs });
  };
  return new Inspector({
    start: { partitions, incarnation, eventKey, limits: config.limits },
    source: storedSource(storage),
    bounds,
    scheduler: systemScheduler,
  });
}
