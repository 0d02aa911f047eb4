/** Defines the classes of the WHATWG Streams standard, and TextEncoderStream and TextDecoderStream. */
import { host } from "../host.ts";
import { define } from "./define.ts";
import { ReadableStream } from "./streams/readable-stream.ts";
import { ByteLengthQueuingStrategy, CountQueuingStrategy } from "./streams/strategies.ts";
import { TransformStream } from "./streams/transform-stream.ts";
import { WritableStream } from "./streams/writable-stream.ts";
import { TextDecoder } from "./text-coding.ts";

type Controller<T> = TransformStreamDefaultController<T>;

class TextEncoderStream extends TransformStream {
  readonly encoding = "utf-8";

  constructor() {
    /** The first half of a surrogate pair with which the last chunk has ended. */
    let open = "";
    super({
      transform: (chunk: unknown, controller: Controller<Uint8Array>) => {
        let text = `${open}${chunk as string}`;
        open = (text.charCodeAt(text.length - 1) & 0xfc00) === 0xd800 ? text.slice(-1) : "";
        if (open !== "") text = text.slice(0, -1);
        if (text !== "") controller.enqueue(host.encode(text));
      },
      flush: (controller: Controller<Uint8Array>) => {
        if (open !== "") controller.enqueue(host.encode("\ufffd"));
      },
    });
  }
}

class TextDecoderStream extends TransformStream {
  readonly encoding: string;

  constructor(label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean }) {
    const decoder = new TextDecoder(label, options);
    super({
      transform: (bytes: Uint8Array, controller: Controller<string>) => {
        const text = decoder.decode(bytes, { stream: true });
        if (text !== "") controller.enqueue(text);
      },
      flush: (controller: Controller<string>) => {
        const text = decoder.decode();
        if (text !== "") controller.enqueue(text);
      },
    });
    this.encoding = decoder.encoding;
  }
}

define({
  ByteLengthQueuingStrategy,
  CountQueuingStrategy,
  ReadableStream,
  TransformStream,
  WritableStream,
  TextEncoderStream,
  TextDecoderStream,
});
