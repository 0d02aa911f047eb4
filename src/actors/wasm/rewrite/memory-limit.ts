/** Changes the memory limit or the exports of an already rewritten module. The changed module can run on the memory of an instance of the unchanged one. */
import { growthAttempt, meterBytes, refusalCheck, refusalReport } from "./appended-functions.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { SECTION } from "./module-model.ts";

const HEADER_BYTES = 8;

/** `before` is the value of `limits.memoryPagesMax` with which the module was rewritten. */
export function withMemoryLimit(module: Uint8Array, before: number, pagesMax: number): Uint8Array {
  return withSections(module, (id, section, fuelGlobal) => {
    if (id === SECTION.memory) return memorySection(section, before, pagesMax);
    if (id !== SECTION.code) return undefined;
    // Replaces the code of `meterBytes` too. That code contains the memory limit, because it charges no fuel for sizes above the limit.
    const [old, changed] = [before, pagesMax].map((pages) => meterBytes(fuelGlobal, pages).body);
    return replaceStart(section, old!, changed!);
  });
}

/**
 * Returns the module with a memory.grow that traps if the operating system refuses memory within the limit. Otherwise the guest would think it had
 * reached the limit, and a replay would differ. Applied just before compiling, not to the stored module, so it covers the modules of all releases.
 * A module that imports `fd_close`, as both interpreters do, also tells the host when it reaches the limit.
 */
export function withStrictGrowth(module: Uint8Array): Uint8Array {
  let pagesMax: number | undefined;
  let close = -1;
  return withSections(module, (id, section, fuelGlobal) => {
    if (id === SECTION.import)
      close = importsIn(section).indexOf("wasi_snapshot_preview1.fd_close");
    // The section holds four numbers: the count of memories, then the memory's flags, minimum and maximum.
    if (id === SECTION.memory && section.u32() > 0)
      pagesMax = [section.u32(), section.u32(), section.u32()][2];
    if (id !== SECTION.code || pagesMax === undefined) return undefined;
    // Matches and replaces only the start of `growMemory`. The rest must stay as it is, because its fuel per page differs between releases.
    const attempt = growthAttempt(fuelGlobal);
    const report = close < 0 ? [] : [refusalReport(close)];
    const checked = Buffer.concat([attempt, refusalCheck(fuelGlobal + 1, pagesMax), ...report]);
    return replaceStart(section, attempt, checked);
  });
}

/** Copies the exports with these names from the `original` module to the rewritten `module`. This works because rewriting changes no function's index. */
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

/** Returns the names of a deployed module's imports, which are all functions. */
function importsIn(section: ByteReader): string[] {
  return Array.from({ length: section.u32() }, () => {
    const name = `${section.name()}.${section.name()}`;
    // Skips the import's kind and type.
    section.byte();
    section.u32();
    return name;
  });
}

/** Returns the name and the bytes of each export. */
function exportsIn(section: ByteReader): [string, Uint8Array][] {
  return Array.from({ length: section.u32() }, () => {
    const start = section.offset;
    const name = section.name();
    // Skips the export's kind and index.
    section.byte();
    section.u32();
    return [name, section.bytes.subarray(start, section.offset)];
  });
}

/** `edit` returns the new content of a section, or undefined to keep it. */
export function withSections(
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
  // A maximum below the old limit was declared by the module itself, so it is never raised.
  const wanted = max < before ? Math.min(max, pagesMax) : pagesMax;
  const out = new ByteWriter();
  for (const value of [count, flags, min, Math.max(min, wanted)]) out.u32(value);
  return out.written;
}

/** In each function of the code section that begins with the bytes `old`, replaces these bytes by `changed`. */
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
