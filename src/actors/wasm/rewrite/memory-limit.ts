/** Changes the memory limit or the exports of a module that is rewritten already. Its instances can take the memory of the original's. */
import { growthAttempt, meterBytes, refusalCheck } from "./appended-functions.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { SECTION } from "./module-model.ts";

const HEADER_BYTES = 8;

/** `before` is the value of `limits.memoryPagesMax` with which the module was rewritten. */
export function withMemoryLimit(module: Uint8Array, before: number, pagesMax: number): Uint8Array {
  return withSections(module, (id, section, fuelGlobal) => {
    if (id === SECTION.memory) return memorySection(section, before, pagesMax);
    if (id !== SECTION.code) return undefined;
    // The function that charges for bulk instructions charges nothing above the memory limit.
    const [old, changed] = [before, pagesMax].map((pages) => meterBytes(fuelGlobal, pages).body);
    return replaceStart(section, old!, changed!);
  });
}

/**
 * Returns the bytes to compile. In them, memory.grow traps if the system refuses memory within the limit: the guest would take
 * the refusal for its limit, and a replay would differ. Stored modules don't change, so this covers those of all releases.
 */
export function withStrictGrowth(module: Uint8Array): Uint8Array {
  let pagesMax: number | undefined;
  return withSections(module, (id, section, fuelGlobal) => {
    // The number of memories, the flags, the minimum and the maximum.
    if (id === SECTION.memory && section.u32() > 0)
      pagesMax = [section.u32(), section.u32(), section.u32()][2];
    if (id !== SECTION.code || pagesMax === undefined) return undefined;
    // The rest of the function stays as it is, because its fuel for a page differs between releases.
    const attempt = growthAttempt(fuelGlobal);
    const checked = Buffer.concat([attempt, refusalCheck(fuelGlobal + 1, pagesMax)]);
    return replaceStart(section, attempt, checked);
  });
}

/** Gives a module the exports of these names that its `original` had before the rewriting, which changes no function's index. */
export function withExports(
  module: Uint8Array,
  original: Uint8Array,
  names: readonly string[],
): Uint8Array {
  let added: [string, Uint8Array][] = [];
  withSections(original, (id, section) => {
    if (id === SECTION.export) added = exportsIn(section).filter(([name]) => names.includes(name));
    return undefined;
  });
  return withSections(module, (id, section) => {
    if (id !== SECTION.export) return undefined;
    const all = new Map([...exportsIn(section), ...added]);
    const out = new ByteWriter();
    out.u32(all.size);
    for (const entry of all.values()) out.copy(entry);
    return out.written;
  });
}

/** Returns the name and the bytes of each export. */
function exportsIn(section: ByteReader): [string, Uint8Array][] {
  return Array.from({ length: section.u32() }, () => {
    const start = section.offset;
    const name = section.name();
    // The kind and the index.
    section.byte();
    section.u32();
    return [name, section.bytes.subarray(start, section.offset)];
  });
}

/** `edit` returns the new content of a section, or undefined to keep it. */
function withSections(
  module: Uint8Array,
  edit: (id: number, section: ByteReader, fuelGlobal: number) => Uint8Array | undefined,
): Uint8Array {
  const reader = new ByteReader(module, HEADER_BYTES);
  const out = new ByteWriter(module.length + 64);
  out.copy(module, 0, HEADER_BYTES);
  // The rewriter has appended two globals, and the fuel is the first of them.
  let fuelGlobal = 0;
  while (!reader.done) {
    const id = reader.byte();
    const section = reader.part(reader.u32());
    const before = module.subarray(section.offset, section.end);
    if (id === SECTION.global) fuelGlobal = section.u32() - 2;
    const content = edit(id, section, fuelGlobal) ?? before;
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

/** Changes each function of a code section that begins with the bytes `old`. */
function replaceStart(section: ByteReader, old: Uint8Array, changed: Uint8Array): Uint8Array {
  const out = new ByteWriter(section.end - section.offset + 16);
  out.u32(section.u32());
  while (!section.done) {
    const { offset, end } = section.part(section.u32());
    const found = section.bytes.subarray(offset, end);
    const isMatch = Buffer.compare(found.subarray(0, old.length), old) === 0;
    const body = isMatch ? Buffer.concat([changed, found.subarray(old.length)]) : found;
    out.u32(body.length);
    out.copy(body);
  }
  return out.written;
}
