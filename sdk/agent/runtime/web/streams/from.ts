/** Implements `ReadableStream.from`. */
import { type Fields, isObject } from "./interfaces.ts";
import { ProgramSource, Readable } from "./readable.ts";
import { attempt, type Callback, ignore, invoke, resolved } from "./scheduling.ts";

/** Also takes an object with `getReader`, such as a stream of another implementation. */
export function readableFrom(iterable: unknown): Readable {
  const self = sourceOf(iterable as Fields);
  const source = new ProgramSource(self, Reflect.get(self, "cancel"), Reflect.get(self, "pull"));
  const readable = new Readable(source, 0);
  source.controller = readable;
  readable.watcher.watch(undefined);
  return readable;
}

function sourceOf(iterable: Fields): IteratorSource {
  if (isObject(iterable) && iterable.getReader !== undefined) {
    const reader = objectOf(invoke(iterable.getReader as Callback, iterable));
    return new IteratorSource(reader, "read", "cancel", false);
  }
  const asyncMethod = iterable[Symbol.asyncIterator] ?? undefined;
  const method = asyncMethod ?? iterable[Symbol.iterator];
  if (typeof method !== "function") throw new TypeError("ReadableStream.from needs an iterable");
  const iterator = objectOf(invoke(method as Callback, iterable));
  return new IteratorSource(iterator, "next", "return", asyncMethod === undefined);
}

function objectOf(value: unknown): Fields {
  if (isObject(value)) return value;
  throw new TypeError("An iterator and its results must be objects");
}

class IteratorSource {
  readonly iterator: Fields;
  readonly next: Callback;
  readonly endName: "return" | "cancel";
  readonly isSync: boolean;

  constructor(iterator: Fields, nextName: string, endName: "return" | "cancel", isSync: boolean) {
    this.iterator = iterator;
    this.next = iterator[nextName] as Callback;
    this.endName = endName;
    this.isSync = isSync;
  }

  pull(readable: Readable): Promise<void> {
    const result = invoke(this.next, this.iterator);
    if (!this.isSync) {
      return resolved(result).then((step) => {
        if (objectOf(step).done) readable.close();
        else if (readable.isOpen) readable.enqueue((step as Fields).value);
      });
    }
    const { done, value } = objectOf(result);
    const add = (chunk: unknown): void => {
      if (done) readable.close();
      else if (readable.isOpen) readable.enqueue(chunk);
    };
    // The values of a synchronous iterator may be promises. If one rejects, the iterator is closed, as `for await` does.
    return resolved(value).then(add, (error: unknown): never => {
      if (!done) attempt(Reflect.get(this, "cancel"), this).catch(ignore);
      throw error;
    });
  }

  cancel(reason: unknown): unknown {
    const end = this.iterator[this.endName] ?? undefined;
    if (end === undefined) return undefined;
    const result = invoke(end as Callback, this.iterator, reason);
    if (this.endName === "cancel") return result;
    return this.isSync ? objectOf(result).value : resolved(result).then(objectOf);
  }
}
