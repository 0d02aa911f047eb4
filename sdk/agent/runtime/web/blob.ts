/** Defines Blob, File and FormData. */
import { host } from "../host.ts";
import { web } from "../requests.ts";
import { LEAF_MAKERS, LEAVES } from "../variables/contents.ts";
import { define } from "./define.ts";

type Part = string | Blob | ArrayBuffer | ArrayBufferView;

type Controller = ReadableStreamDefaultController<Uint8Array>;

/** Functions that provide the parts of a stream. */
interface StreamSource {
  readonly start?: (controller: Controller) => void;
  readonly pull?: (controller: Controller) => void | Promise<void>;
  readonly cancel?: (reason: unknown) => void | Promise<void>;
}

/** Returns the bytes of a blob without a copy. The caller must not change them. */
export let contentOf: (blob: Blob) => Uint8Array;

export class Blob {
  readonly type: string;
  readonly #bytes: Uint8Array<ArrayBuffer>;

  constructor(parts: Iterable<Part> = [], { type = "" }: { type?: string } = {}) {
    this.#bytes = joined(
      [...parts].map((part) => {
        if (part instanceof Blob) return part.#bytes;
        return part instanceof Uint8Array ? part : bytesOf(part);
      }),
    );
    this.type = type.toLowerCase();
  }

  get size(): number {
    return this.#bytes.length;
  }

  slice(start?: number, end?: number, type = ""): Blob {
    return new Blob([this.#bytes.subarray(start, end)], { type });
  }

  async bytes(): Promise<Uint8Array<ArrayBuffer>> {
    return this.#bytes.slice();
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.#bytes.slice().buffer;
  }

  async text(): Promise<string> {
    return withoutBom(host.decode(this.#bytes));
  }

  stream(): ReadableStream<Uint8Array> {
    return streamOf(this.#bytes.slice());
  }

  get [Symbol.toStringTag](): string {
    return "Blob";
  }

  static {
    contentOf = (blob) => blob.#bytes;
  }
}

export class File extends Blob {
  readonly name: string;
  readonly lastModified: number;

  constructor(
    parts: Iterable<Part>,
    name: string,
    options: { type?: string; lastModified?: number } = {},
  ) {
    super(parts, options);
    this.name = name;
    this.lastModified = options.lastModified ?? Date.now();
  }

  override get [Symbol.toStringTag](): string {
    return "File";
  }
}

type Entry = [name: string, value: string | File];

export class FormData {
  #entries: Entry[] = [];

  append(name: string, value: unknown, fileName?: string): void {
    this.#entries.push(entryOf(name, value, fileName));
  }

  delete(name: string): void {
    this.#entries = this.#entries.filter((entry) => entry[0] !== name);
  }

  get(name: string): string | File | null {
    return this.#entries.find((entry) => entry[0] === name)?.[1] ?? null;
  }

  getAll(name: string): (string | File)[] {
    return this.#entries.filter((entry) => entry[0] === name).map((entry) => entry[1]);
  }

  has(name: string): boolean {
    return this.#entries.some((entry) => entry[0] === name);
  }

  set(name: string, value: unknown, fileName?: string): void {
    const at = this.#entries.findIndex((entry) => entry[0] === name);
    const entry = entryOf(name, value, fileName);
    if (at < 0) this.#entries.push(entry);
    else {
      this.#entries[at] = entry;
      this.#entries = this.#entries.filter((one, i) => i <= at || one[0] !== name);
    }
  }

  forEach(visit: (value: string | File, name: string, data: FormData) => void): void {
    for (const [name, value] of this.#entries) visit(value, name, this);
  }

  *entries(): Generator<Entry> {
    yield* this.#entries;
  }

  *keys(): Generator<string> {
    for (const [name] of this.#entries) yield name;
  }

  *values(): Generator<string | File> {
    for (const [, value] of this.#entries) yield value;
  }

  [Symbol.iterator](): Generator<Entry> {
    return this.entries();
  }

  get [Symbol.toStringTag](): string {
    return "FormData";
  }
}

function entryOf(name: string, value: unknown, fileName?: string): Entry {
  if (!(value instanceof Blob)) return [name, String(value)];
  if (value instanceof File && fileName === undefined) return [name, value];
  return [name, new File([value], fileName ?? "blob", { type: value.type })];
}

export function bytesOf(part: unknown): Uint8Array<ArrayBuffer> {
  if (part instanceof ArrayBuffer) return new Uint8Array(part.slice(0));
  if (!ArrayBuffer.isView(part)) return host.encode(String(part)) as Uint8Array<ArrayBuffer>;
  return new Uint8Array(part.buffer as ArrayBuffer, part.byteOffset, part.byteLength).slice();
}

export function joined(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** Returns a stream of the bytes. */
export function streamOf(bytes: Uint8Array): ReadableStream<Uint8Array> {
  return newStream({
    start(controller) {
      if (bytes.length > 0) controller.enqueue(bytes);
      controller.close();
    },
  });
}

/**
 * Creates a stream that asks its source for nothing before the first read. Throws if the program lacks the large code of streams.
 * src/compile/languages/web-globals.ts decides which programs get it.
 */
export function newStream(source: StreamSource): ReadableStream<Uint8Array> {
  const Stream = Reflect.get(globalThis, "ReadableStream") as typeof ReadableStream | undefined;
  if (Stream === undefined) {
    throw new TypeError("A program that reads streams has to name ReadableStream somewhere");
  }
  return new Stream(source, { highWaterMark: 0 });
}

export function withoutBom(text: string): string {
  // A regular expression would search the whole text, and take about a microsecond for each character.
  return text.startsWith("\ufeff") ? text.slice(1) : text;
}

web.blobBytes = (value) => (value instanceof Blob ? contentOf(value) : undefined);

// An upgrade carries objects of the three classes as these items.
LEAVES.Blob = (blob: Blob) => [contentOf(blob), blob.type];
LEAVES.File = (file: File) => [contentOf(file), file.type, file.name, file.lastModified];
LEAVES.FormData = (form: FormData) => [...form].flat();
LEAF_MAKERS["Blob()"] = ([bytes, type]: [Uint8Array, string]) => new Blob([bytes], { type });
LEAF_MAKERS["File()"] = ([bytes, type, name, lastModified]: [Uint8Array, string, string, number]) =>
  new File([bytes], name, { type, lastModified });
LEAF_MAKERS["FormData()"] = (items: readonly unknown[]) => {
  const form = new FormData();
  for (let at = 0; at < items.length; at += 2) form.append(items[at] as string, items[at + 1]);
  return form;
};

define({ Blob, File, FormData });
