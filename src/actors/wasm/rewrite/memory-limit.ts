/** Changes the memory limit of a module that is rewritten already. Its instances can take the memory of the original's. */
import { meterBytes } from "./appended-functions.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { SECTION } from "./module-model.ts";

const HEADER_BYTES = 8;

/** `before` is the value of `limits.memoryPagesMax` with which the module was rewritten. */
export function withMemoryLimit(module: Uint8Array, before: number, pagesMax: number): Uint8Array {
  const reader = new ByteReader(module, HEADER_BYTES);
  const out = new ByteWriter(module.length + 64);
  out.copy(module, 0, HEADER_BYTES);
  // The rewriter has appended two globals, and the fuel is the first of them.
  let fuelGlobal = 0;
  while (!reader.done) {
    const id = reader.byte();
    const section = reader.part(reader.u32());
    let content = module.subarray(section.offset, section.end);
    if (id === SECTION.global) fuelGlobal = section.u32() - 2;
    if (id === SECTION.memory) content = memorySection(section, before, pagesMax);
    if (id === SECTION.code) {
      const [old, changed] = [before, pagesMax].map((pages) => meterBytes(fuelGlobal, pages).body);
      content = replaceBody(section, old!, changed!);
    }
    out.byte(id);
    out.u32(content.length);
    out.copy(content);
  }
  return out.written;
}

function memorySection(section: ByteReader, before: number, pagesMax: number): Uint8Array {
  const [count, flags, min, max] = [section.u32(), section.u32(), section.u32(), section.u32()];
  // A maximum below the limit is the module's own.
  const wanted = max < before ? Math.min(max, pagesMax) : pagesMax;
  const out = new ByteWriter();
  for (const value of [count, flags, min, Math.max(min, wanted)]) out.u32(value);
  return out.written;
}

/** Replaces the function that charges for bulk instructions, because it charges nothing above the memory limit. */
function replaceBody(section: ByteReader, old: Uint8Array, changed: Uint8Array): Uint8Array {
  const out = new ByteWriter(section.end - section.offset + 16);
  out.u32(section.u32());
  while (!section.done) {
    const { offset, end } = section.part(section.u32());
    const found = section.bytes.subarray(offset, end);
    const body = Buffer.compare(found, old) === 0 ? changed : found;
    out.u32(body.length);
    out.copy(body);
  }
  return out.written;
}
