/** Uses of streams. Each runs in Node.js and in an agent, and returns what it has observed. */

type Log = (...events: unknown[]) => void;
type Case = (log: Log) => Promise<unknown>;

/** Lets all jobs run that can run. */
export async function idle(): Promise<void> {
  for (let i = 0; i < 50; i++) await Promise.resolve();
}

const outcome = (promise: Promise<unknown>): Promise<unknown> =>
  promise.catch(
    (error: unknown) => `fails: ${error instanceof Error ? error.name : String(error)}`,
  );

function counting(count: number, log?: Log): ReadableStream<number> {
  let next = 0;
  return new ReadableStream({
    pull: (source) => (next < count ? source.enqueue(next++) : source.close()),
    cancel: (reason) => log?.("cancel", reason),
  });
}

/** Answers each read with up to three bytes, which count from 1 to `count`. */
function bytes(count: number): ReadableStream<Uint8Array> {
  let next = 1;
  const pull = (source: ReadableByteStreamController): void => {
    const request = source.byobRequest!;
    const { buffer, byteOffset, byteLength } = request.view!;
    const view = new Uint8Array(buffer, byteOffset, Math.min(3, byteLength, count + 1 - next));
    for (const i of view.keys()) view[i] = next++;
    if (view.length === 0) source.close();
    request.respond(view.length);
  };
  return new ReadableStream({ type: "bytes", autoAllocateChunkSize: 2, pull });
}

const listed = async (stream: ReadableStream<Uint8Array>): Promise<number[][]> =>
  (await Array.fromAsync(stream)).map((chunk) => [...chunk]);

const CASES: Record<string, Case> = {
  async "pulls up to the high-water mark, by the sizes of the chunks"(log) {
    const pull = (source: ReadableStreamDefaultController<string>): void => {
      log(source.desiredSize);
      source.enqueue("ab");
    };
    const reader = new ReadableStream(
      { pull },
      { highWaterMark: 5, size: (text) => text.length },
    ).getReader();
    await idle();
    log(await reader.read());
    await idle();
  },
  async "keeps the order of a long queue"() {
    const start = (source: ReadableStreamDefaultController<number>): void => {
      for (let i = 0; i < 700; i++) source.enqueue(i);
      source.close();
    };
    const all = await Array.fromAsync(new ReadableStream({ start }));
    return [all.length, all.every((chunk, i) => chunk === i)];
  },
  async "rejects the reads of a released reader, and serves the next one"(log) {
    const { readable, writable } = new TransformStream<number, number>();
    const first = readable.getReader();
    const [read, closed] = [outcome(first.read()), outcome(first.closed)];
    first.releaseLock();
    void writable.getWriter().write(1);
    log(await read, await closed, await readable.getReader().read());
  },
  async "cancels when a loop ends early, unless it is told not to"(log) {
    const stream = counting(9, log);
    for await (const chunk of stream.values({ preventCancel: true })) if (chunk === 1) break;
    for await (const chunk of stream) if (chunk === 3) break;
    return stream.locked;
  },
  async "queues writes, and signals backpressure"(log) {
    const write = async (chunk: number): Promise<void> => log("write", chunk);
    const sink = { write, close: () => log("close") };
    const writer = new WritableStream(
      sink,
      new CountQueuingStrategy({ highWaterMark: 2 }),
    ).getWriter();
    for (const chunk of [1, 2, 3]) void writer.write(chunk).then(() => log("written", chunk));
    log(writer.desiredSize);
    await writer.ready;
    log(writer.desiredSize);
    await writer.close();
    await writer.closed;
    return outcome(writer.write(4));
  },
  async "aborts a sink after its write in flight, and signals that at once"(log) {
    const writer = new WritableStream({
      write: (_, { signal }) =>
        new Promise((resolve) => signal.addEventListener("abort", () => resolve())),
      abort: (reason) => log("abort", reason),
    }).getWriter();
    const writes = [writer.write(1), writer.write(2)].map(outcome);
    await idle();
    await writer.abort("why");
    return [await Promise.all(writes), await outcome(writer.closed), await outcome(writer.ready)];
  },
  async "transforms only while the reader wants chunks"(log) {
    const transform = (chunk: number, out: TransformStreamDefaultController<number>): void => {
      log(chunk);
      out.enqueue(chunk);
      out.enqueue(-chunk);
    };
    const reader = counting(9).pipeThrough(new TransformStream({ transform })).getReader();
    for (let i = 0; i < 5; i++) await reader.read();
    await idle();
  },
  async "passes chunks through many transformers of both kinds"() {
    let stream = counting(5);
    for (let i = 0; i < 150; i++) {
      const transform = (chunk: number, out: TransformStreamDefaultController<number>): unknown => {
        out.enqueue(chunk + 1);
        return i % 70 === 0 ? Promise.resolve() : undefined;
      };
      stream = stream.pipeThrough(new TransformStream({ transform: transform as () => void }));
    }
    return Array.fromAsync(stream);
  },
  async "passes a transformer's error in both directions"(log) {
    const transform = (chunk: number): void => {
      if (chunk === 1) throw new RangeError("no");
    };
    const source = counting(9, (event) => log(event));
    log(await outcome(Array.fromAsync(source.pipeThrough(new TransformStream({ transform })))));
    await idle();
  },
  async "passes a cancellation back through a transformer"(log) {
    const transformer = { cancel: (reason: unknown) => log("transformer", reason) };
    await counting(9, log)
      .pipeThrough(new TransformStream(transformer as object))
      .cancel("why");
    await idle();
  },
  async "ends both sides when a transformer terminates"(log) {
    const transform = (chunk: number, out: TransformStreamDefaultController<number>): void =>
      chunk < 2 ? out.enqueue(chunk) : out.terminate();
    const source = counting(9, (event) => log(event));
    const chunks = await Array.fromAsync(source.pipeThrough(new TransformStream({ transform })));
    await idle();
    return chunks;
  },
  async "stops an endless pipe when its signal aborts"(log) {
    const aborter = new AbortController();
    const sink = new WritableStream<number>({ abort: (reason) => log("abort", reason) });
    const piped = outcome(counting(Infinity, log).pipeTo(sink, { signal: aborter.signal }));
    await idle();
    aborter.abort("why");
    return [await piped, sink.locked];
  },
  async "pipes several streams to one sink"(log) {
    const sink = new WritableStream<number>({
      write: (chunk) => log(chunk),
      close: () => log("close"),
    });
    await counting(2).pipeTo(sink, { preventClose: true });
    await counting(3).pipeTo(sink);
  },
  async "tees, and cancels the source with both reasons"(log) {
    const [first, second] = counting(9, log).tee();
    const cancelled = first.cancel("a");
    const reader = second.getReader();
    log(await reader.read(), await reader.read());
    await Promise.all([reader.cancel("b"), cancelled]);
  },
  async "reads from iterables, and closes them"(log) {
    async function* letters(): AsyncGenerator<string> {
      try {
        yield* "abc";
      } finally {
        log("finally");
      }
    }
    const reader = ReadableStream.from(letters()).getReader();
    log(await reader.read());
    await reader.cancel();
    return Array.fromAsync(ReadableStream.from([1, Promise.resolve(2)]));
  },
  async "fills the buffers of a BYOB reader with whole elements"(log) {
    const reader = bytes(10).getReader({ mode: "byob" });
    const given = new Uint16Array(4);
    log([...(await reader.read(given)).value!], given.length);
    log([...(await reader.read(new Uint8Array(6), { min: 5 })).value!]);
    const { value, done } = await reader.read(new Uint8Array(9), { min: 9 });
    return [[...value!], done];
  },
  "gives each branch of a byte stream its bytes": () => Promise.all(bytes(5).tee().map(listed)),
  async "encodes and decodes characters that chunks cut"() {
    const texts = ReadableStream.from(["a\ud83d", "", "\ude00\ud83d", "b\ud83d"]);
    const encoded = (await listed(texts.pipeThrough(new TextEncoderStream()))).flat();
    const single = ReadableStream.from(encoded.map((byte) => Uint8Array.of(byte)));
    return [encoded, await Array.fromAsync(single.pipeThrough(new TextDecoderStream()))];
  },
  async "gives backpressure to a pull that enqueues until it gets some"() {
    let next = 0;
    const pull = (source: ReadableStreamDefaultController<number>): void => {
      while (source.desiredSize! > 0) source.enqueue(next++);
    };
    const written: number[] = [];
    const write = (chunk: number): void => {
      if (written.push(chunk) === 20) throw new RangeError("enough");
    };
    return [
      await outcome(new ReadableStream({ pull }).pipeTo(new WritableStream({ write }))),
      written,
    ];
  },
  async "runs a transformer again only when its promise has resolved"(log) {
    /** Resolves at once, but begins its work in `then`, as the promises of some packages do. */
    class Lazy extends Promise<void> {
      override then(done?: never, failed?: never): Promise<never> {
        return idle()
          .then(() => log("lazy"))
          .then(done, failed);
      }
    }
    const results = [
      () => Promise.resolve(),
      () => idle().then(() => log("pending")),
      () => new Lazy((resolve) => resolve()),
      () => Promise.reject(new RangeError("rejected")),
    ];
    const transform = (i: number): Promise<void> => (log(i), results[i]!());
    return outcome(Array.fromAsync(counting(9).pipeThrough(new TransformStream({ transform }))));
  },
  async "can be subclassed, and has the standard's tags"() {
    class Doubler extends TransformStream<number, number> {
      constructor() {
        super({ transform: (chunk, out) => out.enqueue(2 * chunk) });
      }
    }
    const stream = counting(3).pipeThrough(new Doubler());
    const objects = [stream, counting(0).getReader(), new WritableStream().getWriter()];
    const tags = objects.map((one) => Object.prototype.toString.call(one));
    return [tags, await Array.fromAsync(stream)];
  },
};

export const NAMES = Object.keys(CASES);

export async function run(name: string): Promise<string> {
  const events: unknown[] = [];
  const result = await CASES[name]!((...some) => void events.push(some));
  return JSON.stringify({ events, result });
}
