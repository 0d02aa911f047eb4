/**
 * The handlers that wait for an ask, directly or through other asks. The ask carries them in an extension, the first asker first.
 * Each link has the sequence number of the handler's message (8 bytes), the length of the actor's address (2 bytes), and that address.
 */
import { TAG_CHAIN } from "./envelope-codes.ts";
import { envelopeParts, findExtension } from "./envelope.ts";

const AT_ADDRESS_BYTES = 8;
const AT_ADDRESS = 10;

export interface ChainLink {
  readonly rootSeq: number;
  readonly address: string;
}

/** Returns the links of the envelope at `offset`. A message that no handler waits for has none. */
export function askChainOf(bytes: Buffer, offset: number): ChainLink[] {
  const { extensions, content } = envelopeParts(bytes, offset);
  const chain = findExtension(bytes, extensions, content, TAG_CHAIN);
  const links: ChainLink[] = [];
  for (let at = 0; chain !== undefined && at < chain.length;) {
    const end = at + AT_ADDRESS + chain.readUInt16LE(at + AT_ADDRESS_BYTES);
    const address = chain.toString("latin1", at + AT_ADDRESS, end);
    links.push({ rootSeq: chain.readDoubleLE(at), address });
    at = end;
  }
  return links;
}

/** Returns the value of the extension. */
export function encodeAskChain(links: readonly ChainLink[]): Buffer {
  const chain = Buffer.allocUnsafe(
    links.reduce((bytes, { address }) => bytes + AT_ADDRESS + address.length, 0),
  );
  let at = 0;
  for (const { rootSeq, address } of links) {
    chain.writeDoubleLE(rootSeq, at);
    chain.writeUInt16LE(address.length, at + AT_ADDRESS_BYTES);
    at += AT_ADDRESS + chain.write(address, at + AT_ADDRESS, "latin1");
  }
  return chain;
}

/** Whether an open handler of the receiver waits for the ask at `offset`. */
export function waitsForAsker(
  receiver: { readonly address: string; readonly handlers: ReadonlyMap<number, unknown> },
  bytes: Buffer,
  offset: number,
): boolean {
  return askChainOf(bytes, offset).some(
    ({ rootSeq, address }) => address === receiver.address && receiver.handlers.has(rootSeq),
  );
}
