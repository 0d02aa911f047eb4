/** The orders in which the failure of an ask and the outputs of its handler can arrive. */
import { expect, test } from "vitest";
import type { Output, OutputOperations } from "../../../../src/actors/contract/outputs.ts";
import { STATUS_HEADER } from "../../../../src/actors/message/web-headers.ts";
import { StreamReader } from "../../../../src/api/web/stream-reader.ts";
import { CaxtonError, type ErrorCode } from "../../../../src/base/errors.ts";

const content = Buffer.from("data: a\n\n");
const HEAD = {
  message: { inReplyTo: "s", performative: "part", headers: { [STATUS_HEADER]: "200" }, content },
} as unknown as Output;

/** The outputs arrive only when the reader asks for them, after the failure. */
function readerAfter(code: ErrorCode, late: readonly Output[] | Error): StreamReader {
  const follow: OutputOperations["follow"] = (_actor, position, reader) => ({
    position,
    leave: () => undefined,
    sync: async () => {
      await Promise.resolve();
      if (late instanceof Error) throw late;
      for (const output of late) reader.deliver(output);
    },
  });
  const reader = new StreamReader({
    ...{ outputs: { follow } as OutputOperations, actor: "default/a/b", bytesMax: 1000 },
    from: { stream: "s", position: "", bytes: 0 },
  });
  reader.watch(Promise.reject(new CaxtonError(code)));
  return reader;
}

test.for(["AGENT_FAILED", "FUEL_EXHAUSTED"] as const)(
  "has the head and the parts that %s has overtaken",
  async (code) => {
    const reader = readerAfter(code, [HEAD]);
    expect(await reader.head()).toBe(HEAD.message);
    expect(await reader.next()).toEqual(content);
    await expect(reader.next()).rejects.toMatchObject({ code });
  },
);

test.for([
  ["a handler without a head", "AGENT_FAILED", []],
  ["a handler whose outputs can't be read", "AGENT_FAILED", new CaxtonError("NOT_READY")],
  ["a refusal, which waits for no output", "MAILBOX_FULL", [HEAD]],
] as const)("rejects with the error of %s", async ([, code, late]) => {
  await expect(readerAfter(code, late).head()).rejects.toMatchObject({ code });
});
