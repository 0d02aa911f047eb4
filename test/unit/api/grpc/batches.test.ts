/** The hand-written reader and writer of batches, beside the generated code. */
import { expect, test } from "vitest";
import { AnswerWriter } from "../../../../src/api/grpc/answer-writer.ts";
import { readBatch } from "../../../../src/api/grpc/read-batch.ts";
import { callsOf } from "../../../../src/api/service/send-runs.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import {
  ExchangeMessagesRequest,
  ExchangeMessagesResponse,
  MessageAnswer,
  MessageCall,
  OutgoingMessage,
} from "../../../../src/gen/caxton/v1/message.ts";

function send(receiver: string, id: string, fields = {}, ofCall = {}) {
  const message = { receiver, id, contentType: "text/plain", content: Buffer.from(id), ...fields };
  return MessageCall.create({ callId: id.length * 1000, message, ...ofCall });
}

const encode = (calls: MessageCall[]) =>
  Buffer.from(ExchangeMessagesRequest.encode({ calls }).finish());
const sizesOf = (bytes: Buffer) =>
  readBatch(bytes).parts.map((part) => ("sends" in part ? part.sends.length : 1));

/** Returns the calls as the node takes them: those of a run have all but three fields from its first. */
function meaningOf(bytes: Buffer) {
  const { parts, calls } = readBatch(bytes);
  const all = parts.flatMap((part) =>
    "sends" in part
      ? part.sends.map((one) => ({
          ...part.first,
          callId: one.callId,
          message: {
            ...part.first.message!,
            receiver: bytes.toString("latin1", one.receiverFrom, one.receiverTo),
            id: bytes.toString("latin1", one.idFrom, one.idTo),
            content: bytes.subarray(one.contentFrom, one.contentTo),
          },
        }))
      : [part],
  );
  expect(all.length).toBe(calls);
  return encode(all);
}

test.each([
  ["another key, id and content", send("a/b/y", "22", { content: Buffer.alloc(0) }), [3]],
  ["the longest id", send("a/b/y", "i".repeat(128)), [3]],
  ["another agent", send("a/c/x", "2"), [1, 1, 1]],
  ["an agent with a longer name", send("a/bb/x", "2"), [1, 1, 1]],
  ["no key", send("a/b", "2"), [1, 1, 1]],
  ["a key that needs an escape", send("a/b/x~20", "2"), [1, 1, 1]],
  ["no id", send("a/b/x", ""), [1, 1, 1]],
  ["an invalid id", send("a/b/x", "a b"), [1, 1, 1]],
  ["too long an id", send("a/b/x", "i".repeat(129)), [1, 1, 1]],
  ["another type", send("a/b/x", "2", { contentType: "text/csv" }), [1, 1, 1]],
  ["a header", send("a/b/x", "2", { headers: { a: "b" } }), [1, 1, 1]],
  ["a large content", send("a/b/x", "2", { content: Buffer.alloc(2_000_000) }), [1, 1, 1]],
  ["a reply", send("a/b/x", "2", {}, { ask: true }), [1, 1, 1]],
])("joins sends around one with %s only if it is like them", (_, middle, sizes) => {
  const bytes = encode([send("a/b/x", "1"), middle, send("a/b/z", "333")]);
  expect(sizesOf(bytes)).toEqual(sizes);
  expect(meaningOf(bytes).equals(bytes)).toBe(true);
});

test("joins no asks", () => {
  const asks = ["1", "2"].map((id) => send("a/b/x", id, {}, { ask: true }));
  expect(sizesOf(encode(asks))).toEqual([1, 1]);
});

test("joins no sends whose receiver a later field replaces", () => {
  const field = (tag: number, ...parts: Uint8Array[]) => {
    const bytes = Buffer.concat(parts);
    return Buffer.concat([Buffer.from([tag, bytes.length]), bytes]);
  };
  const own = (key: string) => OutgoingMessage.encode(send(`a/b/${key}`, "1").message!).finish();
  const other = field(0x0a, Buffer.from("c/d/e"));
  const inMessage = (key: string) => field(0x0a, field(0x12, own(key), other));
  const inCall = (key: string) => field(0x0a, field(0x12, own(key)), field(0x12, other));
  // The decoder ends a header at a zero byte, and takes the rest for fields of the message.
  const header = field(0x62, field(0x0a, Buffer.from("h")), Buffer.from([0]), other);
  const inHeader = (key: string) => field(0x0a, field(0x12, own(key), header));
  for (const call of [inMessage, inCall, inHeader])
    expect(sizesOf(Buffer.concat([call("x"), call("y")]))).toEqual([1, 1]);
});

test("reads the runs of a damaged request as the generated code reads their calls", () => {
  const random = new SeededRandom(1);
  const fields = { performative: "p", headers: { h: "v" }, client: "c" };
  const good = encode(["1", "22", "333"].map((id) => send(`a/b/${id}`, id, fields)));
  let joined = 0;
  for (let round = 0; round < 3000; round++) {
    const bytes = Buffer.from(good);
    bytes[random.below(bytes.length)] = random.below(256);
    let meaning;
    try {
      meaning = meaningOf(bytes);
    } catch {
      continue;
    }
    if (sizesOf(bytes).some((size) => size > 1)) joined++;
    expect(meaning, bytes.toString("hex")).toEqual(
      encode(readBatch(bytes).parts.flatMap((part) => ("sends" in part ? callsOf(part) : [part]))),
    );
  }
  expect(joined).toBeGreaterThan(300);
});

test("writes the answers to sends as the generated code does, in order with others", () => {
  const numbers = [0, 1, 127, 128, 16_384, 2 ** 32 - 1];
  const writer = new AnswerWriter();
  for (const round of [1, 2]) {
    const answers = Array.from({ length: 700 }, (_, i) => {
      const [callId, partition] = [numbers[i % 6]!, numbers[(i >> 1) % 6]!];
      if (i % 350 === 7 * round) {
        const answer = MessageAnswer.create({ callId, result: { $case: "failure", value: {} } });
        writer.add(answer);
        return answer;
      }
      const id = "i".repeat(1 + (i % 128));
      const value = { id, duplicate: i % 5 === 0, partition, frame: i % 7 === 0 ? 0 : i ** 5 };
      const sent = { callId, contentBytes: 0, receiverFrom: 0, idFrom: 2, idTo: 2 + id.length };
      writer.addSent(
        { ...sent, names: Buffer.from(`to${id}`) },
        value.duplicate,
        partition,
        value.frame,
      );
      return MessageAnswer.create({ callId, result: { $case: "sent", value } });
    });
    const expected = ExchangeMessagesResponse.encode({ answers, limits: undefined }).finish();
    expect(Buffer.from(writer.finish()).equals(expected)).toBe(true);
  }
});
