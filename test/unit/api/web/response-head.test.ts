import { expect, test } from "vitest";
import { answerOf } from "../../../../src/api/web/response-head.ts";

const BASE = "/agents/shop/web";

function sent(headers: Record<string, string>, path = "/") {
  const names = { id: "1", sender: "shop/web/default", receiver: "http", performative: "inform" };
  const reply = { ...names, contentType: "text/html", content: Buffer.from("<p>"), headers };
  return answerOf(reply, { base: BASE, path }).headers;
}

test("a page stays in its sandbox whatever headers the agent sets", () => {
  const usual = sent({});
  const own = "sandbox allow-same-origin; img-src *";
  const headers = sent({
    "Content-Security-Policy": own,
    "X-Content-Type-Options": "",
    "Service-Worker-Allowed": "/",
    "clear-site-data": '"*"',
  });
  const sandbox = String(usual["content-security-policy"]);
  expect(sandbox).toMatch(/^sandbox (?!.*same-origin)/);
  expect(headers).toEqual({ ...usual, "content-security-policy": `${sandbox}, ${own}` });
});

test.each([
  ["a=1; Path=/; Secure", "/", `a=1; Secure; Path=${BASE}`],
  [`a=1; Path=${BASE}/x; pAth = /api`, "/", `a=1; Path=${BASE}`],
  [`a=1; Path=${BASE}shop`, "/", `a=1; Path=${BASE}`],
  [`a=1; Path=${BASE}/cart`, "/", `a=1; Path=${BASE}/cart`],
  ["path=/", "/", `path=/; Path=${BASE}`],
  ["a=1", "/cart/3", `a=1; Path=${BASE}/cart`],
  ["a=1", "/x;Path=/3", `a=1; Path=${BASE}`],
])("the cookie %s, set at %s, belongs to its agent", (cookie, path, confined) => {
  expect(sent({ "set-cookie": cookie }, path)["set-cookie"]).toEqual([confined]);
});

test.each([
  ['attachment; filename="a b.txt"', 'attachment; filename="a b.txt"'],
  [
    'attachment; filename="café (1).txt"; size=3',
    `attachment; filename="cafe (1).txt"; filename*=UTF-8''caf%C3%A9%20%281%29.txt; size=3`,
  ],
  ["inline; filename=日.pdf", `inline; filename="_.pdf"; filename*=UTF-8''%E6%97%A5.pdf`],
  [
    `inline; filename="é"; filename*=UTF-8''%C3%A9`,
    `inline; filename="e"; filename*=UTF-8''%C3%A9`,
  ],
])("the file name in %s is sent in ASCII", (given, encoded) => {
  expect(sent({ "content-disposition": given })["content-disposition"]).toBe(encoded);
});

test.each([
  ["location", "/日"],
  ["x-note", "a\r\nb: c"],
  ["content-length", "1"],
])("names the header %s if it can't be sent", (name, value) => {
  expect(() => sent({ [name]: value })).toThrow(`the header "${name}"`);
});
