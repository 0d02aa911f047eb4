import { expect, test } from "vitest";
import { parseRequest } from "../../../../src/actors/egress/http-message.ts";
import { LongRequests } from "../../../../src/actors/egress/long-requests.ts";
import { nodeRequestOf } from "../../../../src/actors/egress/node-requests.ts";

test("puts a request together from its parts, once", () => {
  const requests = new LongRequests({ bodyBytesMax: 10, pauseMsMax: 60_000 });
  const add = (url: string, text: string): string => {
    const request = nodeRequestOf(Buffer.from(`POST ${url} HTTP/1.1\r\n\r\n${text}`));
    if (request?.kind !== "body") throw new Error("this is a part of a body");
    return `caxton:request/${requests.add(request.id, request.part)}`;
  };
  const url = add(add("caxton:request", "one "), "two ");
  const message = `POST https://a.org/ HTTP/1.1\r\na: b\r\nCaxton-Body: ${url}\r\n\r\nend`;
  const { bodyId, headers } = parseRequest(Buffer.from(message));
  expect(headers).toEqual({ a: "b" });
  expect(Buffer.concat(requests.take(bodyId!)).toString()).toBe("one two ");
  expect(() => requests.take(bodyId!)).toThrow(
    expect.objectContaining({ code: "HTTP_CALL_FAILED" }),
  );
});

test("limits the length of a body and of all bodies", () => {
  const requests = new LongRequests({ bodyBytesMax: 10, pauseMsMax: 60_000 });
  const ids = Array.from({ length: 8 }, () => requests.add(undefined, Buffer.alloc(10)));
  expect(() => requests.add(undefined, Buffer.alloc(1))).toThrow(
    expect.objectContaining({ code: "HTTP_CALL_FAILED" }),
  );
  expect(() => requests.add(ids[0], Buffer.alloc(1))).toThrow("egress.requestBytesMax");
  expect(requests.add(undefined, Buffer.alloc(10))).toEqual(expect.any(String));
});
