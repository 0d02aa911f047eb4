import { expect, test } from "vitest";
import { encodeAskResponse } from "../../../src/api/grpc/ask-response.ts";
import { AskResponse } from "../../../src/gen/caxton/v1/message.ts";

test("a response with a large content keeps the fields before and after it", () => {
  const reply = { id: "b", content: Buffer.alloc(3_000_000, "content"), headers: { a: "b" } };
  const response = AskResponse.create({ id: "a", duplicate: true, reply, replyFollows: true });
  const encodedAgain = AskResponse.encode(AskResponse.decode(encodeAskResponse(response))).finish();
  expect(Buffer.compare(encodedAgain, AskResponse.encode(response).finish())).toBe(0);
});
