let lastBytes = 0;

/** Returns the resident memory of the process. Returns the previous value if the process can't open another file. */
export function residentBytes(): number {
  try {
    lastBytes = process.memoryUsage.rss();
  } catch {
    // Node.js reads the value from a file.
  }
  return lastBytes;
}
