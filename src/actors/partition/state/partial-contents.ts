/**
 * The large contents whose first part is in the partition's log, and whose stub is not (see ../../message/content-parts.ts). Part of the
 * partition's state.
 *
 * 1. A content is `outgoing` in the partition that has written its parts, and `incoming` in that of their receiver, which may be the same.
 * 2. Each content ends with its stub or with an abort. A new owner aborts the outgoing contents of the previous one.
 * 3. The log keeps the parts that its readers will need, unless it is full. The content could otherwise never be completed.
 */
import { minOf } from "../../../base/collections/long-lists.ts";
import type { BinaryReader, BinaryWriter } from "../../message/binary.ts";
import {
  Assembly,
  headOfPart,
  isAbort,
  type LoggedPart,
  type PartHead,
  partIdOf,
  partsOf,
} from "../../message/content-parts.ts";
import { sequenceOf, TRIMMED_POSITION } from "./turn-index.ts";

interface Incoming {
  readonly sender: string;
  readonly receiver: string;
  readonly assembly: Assembly;
  readonly parts: LoggedPart[];
}

interface Outgoing {
  readonly head: PartHead;
  /** Log position of the first part. */
  readonly position: number;
}

export interface WholeMessage {
  readonly envelope: Buffer;
  readonly parts: readonly LoggedPart[];
}

export class PartialContents {
  readonly incoming = new Map<string, Incoming>();
  readonly outgoing = new Map<string, Outgoing>();

  /** Number of the oldest frame with a part that is read from this log, or Infinity. */
  get oldestFrame(): number {
    const positions = [
      ...this.incoming.values().flatMap(({ parts }) => parts.map(({ position }) => position)),
      ...this.outgoing.values().flatMap(({ head, position }) => (head.isRouted ? [] : [position])),
    ];
    return minOf(positions.filter((position) => position !== TRIMMED_POSITION).map(sequenceOf));
  }

  /** The heads of the incoming contents. */
  get unfinished(): PartHead[] {
    return Array.from(this.incoming, ([id, { sender, receiver }]) => ({
      id,
      sender,
      receiver,
      isRouted: true,
    }));
  }

  /** Called for each part or abort that this partition writes. */
  sent(part: Buffer, offset: number, position: number): void {
    const head = headOfPart(part, offset);
    if (isAbort(part, offset)) this.outgoing.delete(head.id);
    else if (!this.outgoing.has(head.id)) this.outgoing.set(head.id, { head, position });
  }

  /** Called for each part or abort whose receiver is in this partition. */
  received(part: Buffer, offset: number, logged: LoggedPart): void {
    const { id, sender, receiver } = headOfPart(part, offset);
    if (isAbort(part, offset)) {
      this.incoming.delete(id);
      return;
    }
    const { assembly, parts } = this.incoming.getOrInsertComputed(id, () => ({
      sender,
      receiver,
      assembly: Assembly.for(part, offset),
      parts: [],
    }));
    assembly.add(part, offset);
    parts.push(logged);
  }

  /** Returns the message for a stub, or undefined if parts were lost with the end of a log. */
  wholeOf(stub: Buffer, offset: number): WholeMessage | undefined {
    const incoming = this.incoming.get(partIdOf(stub, offset));
    const envelope = incoming?.assembly.finish(stub, offset);
    return envelope && { envelope, parts: incoming!.parts };
  }

  /** Returns where this log has the parts of a stub. If some are lost, it has none. */
  partsHere(stub: Buffer, offset: number): readonly LoggedPart[] {
    return (
      this.wholeOf(stub, offset)?.parts ??
      partsOf(stub, offset).map(({ length }) => ({ position: TRIMMED_POSITION, length }))
    );
  }

  /** Called when a stub has taken effect in this partition, or has left it. Returns the result of `wholeOf`. */
  end(stub: Buffer, offset: number): WholeMessage | undefined {
    const [id, whole] = [partIdOf(stub, offset), this.wholeOf(stub, offset)];
    this.incoming.delete(id);
    this.outgoing.delete(id);
    return whole;
  }

  /** Called for an heir of a split, whose log lacks the parts. Keeps the contents of the addresses that it owns. */
  inherit(isOwn: (address: string) => boolean): void {
    for (const [id, { receiver, parts }] of this.incoming) {
      if (!isOwn(receiver)) this.incoming.delete(id);
      for (const [i, part] of parts.entries()) parts[i] = { ...part, position: TRIMMED_POSITION };
    }
    for (const [id, { head }] of this.outgoing) {
      if (isOwn(head.sender)) this.outgoing.set(id, { head, position: TRIMMED_POSITION });
      else this.outgoing.delete(id);
    }
  }

  write(writer: BinaryWriter): void {
    writer.list(this.incoming, ([id, { sender, receiver, assembly, parts }]) => {
      for (const text of [id, sender, receiver]) writer.latin1(text);
      for (const number of [assembly.wholeBytes, assembly.contentAt]) writer.u32(number);
      writer.constantBlock(assembly.content);
      writeParts(writer, parts);
    });
    writer.list(
      this.outgoing.values(),
      ({ head: { id, sender, receiver, isRouted }, position }) => {
        for (const text of [id, sender, receiver]) writer.latin1(text);
        writer.u8(Number(isRouted));
        writer.f64(position);
      },
    );
  }

  read(reader: BinaryReader): void {
    reader.list(() => {
      const [id, sender, receiver] = [reader.latin1(), reader.latin1(), reader.latin1()];
      const assembly = new Assembly(reader.u32(), reader.u32());
      assembly.append(reader.block());
      this.incoming.set(id, { sender, receiver, assembly, parts: readParts(reader) });
    });
    reader.list(() => {
      const [id, sender, receiver] = [reader.latin1(), reader.latin1(), reader.latin1()];
      const head = { id, sender, receiver, isRouted: reader.u8() === 1 };
      this.outgoing.set(id, { head, position: reader.f64() });
    });
  }
}

export function writeParts(writer: BinaryWriter, parts: readonly LoggedPart[]): void {
  writer.list(parts, ({ position, length }) => {
    writer.f64(position);
    writer.u32(length);
  });
}

export function readParts(reader: BinaryReader): LoggedPart[] {
  return reader.list(() => ({ position: reader.f64(), length: reader.u32() }));
}
