/** Reads the list of packs from a checkpoint, without building the partition's state. */
import { BinaryReader } from "../../message/binary.ts";

/** Returns the hash and the length of each pack. Skips the fields that checkpoint-reader.ts reads before them. */
export function packsOfCheckpoint(content: Buffer): [sha256: string, bytes: number][] {
  const reader = new BinaryReader(content);
  const skip = (u32s: number, f64s: number): void => {
    for (let i = 0; i < u32s + 2 * f64s; i++) reader.u32();
  };
  reader.u32();
  const hasClusterVersion = reader.u32() >= 8;
  skip(hasClusterVersion ? 4 : 3, 11);
  reader.list(() => skip(1, 1));
  skip(2, 1);
  reader.list(() => skip(0, 1));
  reader.list(() => {
    skip(1, 1);
    reader.list(() => skip(1, 1));
  });
  return reader.list(() => [reader.latin1(), reader.u32()]);
}

/** Returns the number of the lowest frame that is needed together with the checkpoint. */
export function logFloorOfCheckpoint(content: Buffer): number {
  const hasClusterVersion = content.readUInt32LE(4) >= 8;
  return content.readDoubleLE(hasClusterVersion ? 32 : 28);
}
