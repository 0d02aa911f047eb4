/** The end of a pack, which lists the hashes of the actors and agents whose data the pack holds. An erasure finds by it which packs to replace. */
import { crc32 } from "node:zlib";
import { supports } from "../../../base/cluster-version.ts";
import { agentOf } from "../../message/address.ts";
import type { BinaryWriter } from "../../message/binary.ts";
import type { BlobPart } from "./blob-ports.ts";
import { PART_MAGIC } from "./index/index-part.ts";
import type { BlobReading } from "./index/reading.ts";
import type { Pack } from "./image-packs.ts";

const OWNERS_MAGIC = 0x314f5843; // "CXO1"
/** The count, the checksum and the magic. */
const END_BYTES = 12;

/** `name` is an actor's address or an agent's name. */
export function ownerHashOf(name: string): number {
  return crc32(name);
}

/** Returns the hashes that a pack with an actor's data lists. Undefined below cluster version 9. */
export function ownersOf(
  { clusterVersion }: { readonly clusterVersion: number },
  address: string,
): number[] | undefined {
  if (!supports(clusterVersion, "sleepers")) return undefined;
  return [address, agentOf(address)].map(ownerHashOf);
}

export function writeOwners(writer: BinaryWriter, hashes: ReadonlySet<number>): void {
  const from = writer.length;
  for (const hash of [...hashes, hashes.size]) writer.u32(hash);
  writer.u32(crc32(writer.view(from, writer.length)));
  writer.u32(OWNERS_MAGIC);
}

/** Returns undefined if the pack has no intact list, so that it may hold anything. A part of the index has no owners: its entries are removed instead. */
export function* readOwners({ sha256, length }: Pack): BlobReading<number[] | undefined> {
  const last = (bytes: number): BlobPart => ({
    sha256: sha256!,
    offset: length - bytes,
    length: bytes,
  });
  const end = yield last(END_BYTES);
  if (end?.readUInt32LE(8) === PART_MAGIC) return [];
  if (end?.readUInt32LE(8) !== OWNERS_MAGIC) return undefined;
  const count = end.readUInt32LE(0);
  const bytes = 4 * count + END_BYTES <= length ? yield last(4 * count + END_BYTES) : undefined;
  if (bytes === undefined || crc32(bytes.subarray(0, -8)) !== end.readUInt32LE(4)) return undefined;
  return Array.from({ length: count }, (_, i) => bytes.readUInt32LE(4 * i));
}
