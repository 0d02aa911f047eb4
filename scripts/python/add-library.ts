/**
 * Adds the standard library to the interpreter: `node add-library.ts IN LIBRARY OUT`. The library becomes a passive data
 * segment, which exists once in the module and not in the memory of each actor. The function `caxton_library`, which is
 * empty in C, gets the instruction `memory.init` that reads the segment. No linker can do this without shared memory.
 * The constants of the packages' compiled code move to the start of that segment, so that only actors that import a package
 * have them.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { ByteReader } from "../../src/actors/wasm/rewrite/byte-reader.ts";
import { ByteWriter } from "../../src/actors/wasm/rewrite/byte-writer.ts";

const HEADER_BYTES = 8;
const [CUSTOM, IMPORT, EXPORT, CODE, DATA, DATA_COUNT] = [0, 2, 7, 10, 11, 12] as const;
const FUNCTION = 0;
const READER = "caxton_library";
/** See mark.c. */
const [START_MARK, END_MARK] = ["<caxton_packages_start>", "<caxton_packages_end>"] as const;
const [ACTIVE, PASSIVE] = [0, 1] as const;
const [I32_CONST, END] = [0x41, 0x0b] as const;

interface Section {
  readonly id: number;
  body: Uint8Array;
}

function sectionsOf(bytes: Uint8Array): Section[] {
  const reader = new ByteReader(bytes, HEADER_BYTES);
  const sections: Section[] = [];
  while (!reader.done) {
    const id = reader.byte();
    const part = reader.part(reader.u32());
    if (id !== CUSTOM) sections.push({ id, body: bytes.subarray(part.offset, part.end) });
  }
  return sections;
}

function written(write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter();
  write(out);
  return out.written;
}

/** Returns the index of the function that reads the library, counted without the imported functions. */
function readerIndex(imports: Uint8Array, exports: Uint8Array): number {
  const exported = new ByteReader(exports);
  const imported = new ByteReader(imports);
  for (let count = exported.u32(); count > 0; count--) {
    const name = exported.name();
    const kind = exported.byte();
    const index = exported.u32();
    // The module imports only functions, so their number is at the start of the section.
    if (name === READER && kind === FUNCTION) return index - imported.u32();
  }
  throw new Error(`the module does not export ${READER}`);
}

function withBody(code: Uint8Array, index: number, body: Uint8Array): Uint8Array {
  const reader = new ByteReader(code);
  reader.u32();
  for (let i = 0; i < index; i++) reader.skip(reader.u32());
  const start = reader.offset;
  reader.skip(reader.u32());
  return written((out) => {
    out.copy(code, 0, start);
    out.u32(body.length);
    out.copy(body);
    out.copy(code, reader.offset);
  });
}

/** Returns the new data section, and the index of its passive segment. */
function withSegment(data: Uint8Array, library: Uint8Array): { body: Uint8Array; segment: number } {
  const reader = new ByteReader(data);
  const segment = reader.u32() + 1;
  // The linker's first segment has all constants.
  if (reader.byte() !== ACTIVE || reader.byte() !== I32_CONST) throw new Error("unknown segment");
  const address = reader.u32();
  reader.byte();
  const { offset, end: next } = reader.part(reader.u32());
  const constants = Buffer.from(data.subarray(offset, next));
  const [start, end] = [constants.indexOf(START_MARK), constants.indexOf(END_MARK)];
  if (start < 0 || end < start) throw new Error("the packages' constants are not marked");
  const body = written((out) => {
    const active = (from: number, to: number): void => {
      out.copy(Uint8Array.of(ACTIVE, I32_CONST));
      out.s32(address + from);
      out.byte(END);
      out.u32(to - from);
      out.copy(constants, from, to);
    };
    out.u32(segment + 1);
    active(0, start);
    active(end, constants.length);
    out.copy(data, next);
    out.byte(PASSIVE);
    out.u32(end - start + library.length);
    out.copy(constants, start, end);
    out.copy(library);
  });
  return { body, segment };
}

function addLibrary(module: Uint8Array, library: Uint8Array): Uint8Array {
  const sections = sectionsOf(module);
  const find = (id: number): Section => sections.find((section) => section.id === id)!;
  const data = find(DATA);
  const { body, segment } = withSegment(data.body, library);
  data.body = body;
  const code = find(CODE);
  const read = written((out) => {
    out.byte(0); // no local variables
    for (const local of [0, 1, 2]) out.copy(Uint8Array.of(0x20, local)); // local.get
    out.copy(Uint8Array.of(0xfc, 8)); // memory.init
    out.u32(segment);
    out.copy(Uint8Array.of(0, 0x0b)); // memory 0, end
  });
  code.body = withBody(code.body, readerIndex(find(IMPORT).body, find(EXPORT).body), read);
  const count = { id: DATA_COUNT, body: written((out) => out.u32(segment + 1)) };
  const others = sections.filter(({ id }) => id !== DATA_COUNT);
  others.splice(others.indexOf(code), 0, count);
  return written((out) => {
    out.copy(module, 0, HEADER_BYTES);
    for (const section of others) {
      out.byte(section.id);
      out.u32(section.body.length);
      out.copy(section.body);
    }
  });
}

const [input, library, output] = process.argv.slice(2) as [string, string, string];
writeFileSync(output, addLibrary(readFileSync(input), readFileSync(library)));
