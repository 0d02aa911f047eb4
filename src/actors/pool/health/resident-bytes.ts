import { readFileSync } from "node:fs";

const WORKERS_MAX = 256;

/** The size of the templates that each worker shares among its actors, in KiB. Only the workers write to it. */
export const templateKib: Int32Array = new Int32Array(new SharedArrayBuffer(4 * WORKERS_MAX));

let lastBytes = 0;
/** Undefined while no template was shared, because the system then knows the exact peak. */
let peakBytes: number | undefined;

export function sharedTemplateBytes(): number {
  return 1024 * templateKib.reduce((sum, kib) => sum + kib, 0);
}

/**
 * Returns the resident memory of the process, with each shared page once. The system's own figure has a template once for
 * each actor that has read it. Returns the previous value if the process can't open another file.
 */
export function residentBytes(): number {
  try {
    const templateBytes = sharedTemplateBytes();
    lastBytes = templateBytes === 0 ? process.memoryUsage.rss() : unsharedBytes() + templateBytes;
    if (templateBytes > 0 || peakBytes !== undefined)
      peakBytes = Math.max(peakBytes ?? 0, lastBytes);
  } catch {
    // Both values are read from a file.
  }
  return lastBytes;
}

export function peakResidentBytes(): number {
  residentBytes();
  return peakBytes ?? process.resourceUsage().maxRSS * 1024;
}

function unsharedBytes(): number {
  const status = readFileSync("/proc/self/status", "latin1");
  const parts = status.matchAll(/^(?:RssAnon|RssFile|VmPTE):\s+(\d+)/gm);
  return 1024 * parts.reduce((sum, [, kib]) => sum + Number(kib), 0);
}
