/**
 * An actor that goes back over a deployment with `dropOnce` must not lose its data again when it returns. So its memory has the checksums of
 * such drops, beside the record of its start. A restore brings back the list that fits the restored data.
 */

const AT_LIST = 64;
/** Older entries give way. Only the few versions that an agent keeps can be returned to. */
const ENTRIES_MAX = 64;

export function recordSpentDrops(memory: Buffer, checksums: readonly number[] = []): void {
  for (const [i, one] of checksums.slice(-ENTRIES_MAX).entries())
    memory.writeUInt32LE(one, AT_LIST + 4 * i);
}

export function recordedSpentDrops(memory: Buffer): number[] {
  const all = Array.from({ length: ENTRIES_MAX }, (_, i) => memory.readUInt32LE(AT_LIST + 4 * i));
  return all.filter((one) => one !== 0);
}
