/** Metrics of the uploads to the archive. They are read at each scrape, and are 0 on a server without an archive. */
import { Counter, Gauge, type Registry } from "prom-client";
import type { ArchiveOperations, ArchiveProgress } from "../../actors/contract/index.ts";

const METRICS: Record<string, [help: string, read: (progress: ArchiveProgress) => number]> = {
  end_age_seconds: [
    "Age of the newest time up to which the archive has all partitions of this node. 0 without backup.url.",
    ({ endAgeMs }) => endAgeMs / 1000,
  ],
  failing: [
    "1 while uploads to the archive or its expiry fail. 'caxton backup status' has the error.",
    ({ isFailing }) => Number(isFailing),
  ],
  uploaded_objects_total: [
    "Objects that this node has written to the archive.",
    ({ objects }) => objects,
  ],
  uploaded_bytes_total: ["Bytes of these objects, after compression.", ({ bytes }) => bytes],
  gaps_total: [
    "Times that frames of a partition were trimmed before they were archived.",
    ({ gaps }) => gaps,
  ],
};

export class ArchiveMetrics {
  /** Set when the kernel runs. */
  source: ArchiveOperations | undefined;

  constructor(registry: Registry) {
    for (const [suffix, [help, read]] of Object.entries(METRICS)) {
      const collect = (): void => {
        metric.reset();
        metric.inc(this.source === undefined ? 0 : read(this.source.progress));
      };
      const options = { name: `caxton_backup_${suffix}`, help, registers: [registry], collect };
      const metric: Counter | Gauge = new (suffix.endsWith("_total") ? Counter : Gauge)(options);
    }
  }
}
