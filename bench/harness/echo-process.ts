/** Runs the bare gRPC server (bench/echo) in its own process, on the server's core. */
import { Client, credentials } from "@grpc/grpc-js";
import { join } from "node:path";
import { ECHO_SERVICE } from "../echo/service.ts";
import { withChild } from "./child.ts";
import type { Call } from "./latency.ts";

const MAIN = join(import.meta.dirname, "../echo/main.ts");

/** Runs `work` with a function that makes one call to the bare gRPC server. */
export async function withEcho<T>(
  work: (call: (content: Buffer) => Promise<void>) => Promise<T>,
): Promise<T> {
  return withChild([MAIN], async ({ ready: port }) => {
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    const { path, requestSerialize, responseDeserialize } = ECHO_SERVICE.echo;
    const call = (content: Buffer): Promise<void> =>
      new Promise((resolve, reject) => {
        client.makeUnaryRequest(path, requestSerialize, responseDeserialize, content, (error) => {
          if (error === null) resolve();
          else reject(error);
        });
      });
    try {
      return await work(call);
    } finally {
      client.close();
    }
  });
}

/** Runs `work` with a call that writes `content` to one stream of the bare gRPC server, and waits until it is back. */
export async function withEchoStream<T>(
  content: Buffer,
  work: (call: Call) => Promise<T>,
): Promise<T> {
  return withChild([MAIN], async ({ ready: port }) => {
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    const { path, requestSerialize, responseDeserialize } = ECHO_SERVICE.stream;
    const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    const waiting: (() => void)[] = [];
    stream.on("data", () => waiting.shift()!()).on("error", () => undefined);
    try {
      return await work(() => {
        stream.write(content);
        return new Promise<void>((resolve) => waiting.push(resolve));
      });
    } finally {
      stream.cancel();
      client.close();
    }
  });
}
