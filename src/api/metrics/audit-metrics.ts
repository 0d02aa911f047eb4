/** Metrics of the audit log. They are read from it at each scrape. */
import { Counter, Gauge, type Registry } from "prom-client";
import type { AuditLog } from "../audit/audit-log.ts";
import { KINDS } from "../audit/writers.ts";

const COUNTERS = {
  accesses:
    "Accesses that the audit log has recorded or counted. kind is changes, refusals, strangers (refusals without valid credentials), reads or messages.",
  summarized:
    "Accesses that the audit log has counted without method and target, because their caller had too many records.",
  evicted: "Audit records that were deleted before audit.keepMs, because of audit.bytesMax.",
  dropped: "Audit records that were lost, because too many waited for the storage.",
} as const;

export class AuditMetrics {
  /** Set when the storage is open. */
  source: AuditLog | undefined;

  constructor(registry: Registry) {
    const common = { labelNames: ["kind"], registers: [] };
    const statuses = () =>
      KINDS.flatMap((kind) => (this.source ? [{ kind, ...this.source.statusOf(kind) }] : []));
    for (const [field, help] of Object.entries(COUNTERS)) {
      const counter: Counter = new Counter({
        name: `caxton_audit_${field}_total`,
        help,
        ...common,
        collect: () => {
          counter.reset();
          for (const { kind, ...counts } of statuses()) {
            counter.inc({ kind }, counts[field as keyof typeof COUNTERS]);
          }
        },
      });
      registry.registerMetric(counter);
    }
    const failing: Gauge = new Gauge({
      name: "caxton_audit_failing",
      help: "1 while audit records can't be stored. Changes are refused meanwhile, and other records wait in memory.",
      ...common,
      collect: () => {
        for (const { kind, isFailing } of statuses()) failing.set({ kind }, Number(isFailing));
      },
    });
    registry.registerMetric(failing);
  }
}
