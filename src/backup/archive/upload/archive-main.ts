/** Entry point of the archive's thread. Connects its message port to ArchiveWriter. */
import { parentPort, workerData } from "node:worker_threads";
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import { collectWhenIdle } from "../../../base/idle-collection.ts";
import type { ArchiveLocation } from "../bucket.ts";
import type { WriterAnswer, WriterCall } from "./archive-thread.ts";
import { ArchiveWriter } from "./archive-writer.ts";

const port = parentPort!;
const writer = new ArchiveWriter(workerData as ArchiveLocation, (faultPoint) => {
  port.postMessage({ no: 0, faultPoint } satisfies WriterAnswer);
});
collectWhenIdle();

port.on("message", (call: WriterCall) => {
  void answer(call).then((each) => port.postMessage(each));
});

async function answer({ no, method, args }: WriterCall): Promise<WriterAnswer> {
  try {
    return {
      no,
      // oxlint-disable-next-line caxton/no-list-as-arguments -- the parameters of a method
      result: await (writer[method] as (...all: unknown[]) => Promise<unknown>)(...args),
    };
  } catch (error) {
    const code = error instanceof CaxtonError ? error.code : "INTERNAL";
    return { no, failure: { code, message: ensureError(error).message } };
  }
}
