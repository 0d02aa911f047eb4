/** JSON that a message carries passes as it was written. */
import { describe, expect, test } from "vitest";
import { decodeRequest } from "../../../../src/api/rest/decode-request.ts";
import { encodeJsonMessage } from "../../../../src/api/json/json-encoder.ts";
import { Router } from "../../../../src/api/rest/router.ts";
import { readHttpRules } from "../../../../src/api/rest/schema.ts";

const router = new Router(readHttpRules());

/** Returns the content that an agent gets for a request with this body. */
function received(text: string): { content: string; contentType: string } {
  const match = router.find("POST", "/api/v1/messages");
  const body = { value: JSON.parse(text) as unknown, text };
  const { message } = decodeRequest(match, { query: new URLSearchParams(), headers: {}, body });
  const { content, contentType } = message as { content: Buffer; contentType: string };
  return { content: content.toString(), contentType };
}

/** Returns the body that a client gets for a message with this content. */
function returned(content: string | Buffer, contentType = "application/json"): string {
  const { input } = router.find("POST", "/api/v1/messages").rule.method;
  const message = input.fields.find(({ name }) => name === "message")!.message!;
  const json = encodeJsonMessage(message, { content: Buffer.from(content), contentType });
  return json.replace(/,"contentType":.*$|"contentType":[^,]*,/, "").replace(/\}?$/, "}");
}

const VALUES = [
  '{"id":9007199254740993,"price":1.10,"big":1e400,"small":-0.0}',
  "12345678901234567890",
  '"\\u00fc\\ud83d"',
  '{"b":1, "a" : [ ],"b":2}',
  '["\\"}],{[", "\\\\"]',
  "null",
  "[".repeat(400) + "]".repeat(400),
];

describe("JSON content", () => {
  test.each(VALUES)("%s reaches the agent so", (value) => {
    const json = `{"content": ${value} , "contentType":"application/json","receiver":"a/b/c"}`;
    expect(received(json)).toEqual({ content: value, contentType: "application/json" });
  });

  test.each(VALUES)("%s comes back so", (value) => {
    expect(returned(value)).toBe(`{"content":${value}}`);
  });

  test("is that of the message, not of another member, and the last one given", () => {
    const json = `{"headers":{"content":"no"},"content":1,"receiver":"a/b/c","c\\u006fntent":2.0}`;
    expect(received(json)).toMatchObject({ content: "2.0" });
  });

  test("deeper than other parsers go comes as base64, as does what is no JSON", () => {
    for (const text of ["[".repeat(50_000) + "]".repeat(50_000), "{not json"]) {
      expect(returned(text)).toBe(`{"contentBase64":"${Buffer.from(text).toString("base64")}"}`);
    }
  });
});

test("text is text, whatever it looks like", () => {
  expect(received('{"receiver":"a/b/c","content":"1.10"}')).toMatchObject({ content: "1.10" });
  expect(returned("1.10", "text/plain")).toBe('{"content":"1.10"}');
});
