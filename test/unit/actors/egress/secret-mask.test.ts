import { expect, test } from "vitest";
import { SecretMask } from "../../../../src/actors/egress/secrets/secret-mask.ts";

const SECRET = '/firstHalf+a%25\\b"c&d/secondHalf=';
const mask = new SecretMask(new Map([["key", SECRET]]), true);
const escaping = (escape: (code: number) => string) =>
  SECRET.replaceAll(/[^a-z\d]/gi, (character) => escape(character.charCodeAt(0)));
const json = (text: string) => JSON.stringify(text).slice(1, -1).replaceAll("/", "\\/");

const FORMS = {
  "as it is": SECRET,
  "in JSON": json(SECRET),
  "in JSON within JSON": json(json(SECRET)),
  "with Unicode escapes": escaping((code) => `\\u00${code.toString(16).toUpperCase()}`),
  "percent-encoded": encodeURIComponent(SECRET),
  "percent-encoded twice": encodeURIComponent(encodeURIComponent(SECRET)),
  "in HTML": SECRET.replace("&", "&amp;").replace('"', "&quot;").replaceAll("/", "&#x2F;"),
  "with decimal entities": escaping((code) => `&#${code};`),
};

function masked(text: string): string {
  const bytes = Buffer.from(text);
  mask.apply(bytes);
  return bytes.toString();
}

test.for(Object.entries(FORMS))("masks a secret %s", ([, form]) => {
  const stars = "*".repeat(form.length);
  expect(masked(`ü ${form}, ${form}.`)).toBe(`ü ${stars}, ${stars}.`);
});

test.for(Object.entries(FORMS))("holds back the start of a secret %s", ([, form]) => {
  for (let length = 1; length < form.length; length++) {
    expect(mask.openBytes(Buffer.from(`text ${form.slice(0, length)}`))).toBe(length);
  }
});

test.for(["", "a", "ab"])("masks a secret in base64 after %j", (before) => {
  for (const encoding of ["base64", "base64url"] as const) {
    const text = masked(json(Buffer.from(`${before}${SECRET}.`).toString(encoding)));
    expect(text.replaceAll("*", "").length).toBeLessThan(10);
  }
});

test("leaves base64 in a success, where it may be part of a token", () => {
  const token =
    Buffer.from(json(SECRET)).toString("base64url") + Buffer.from(SECRET).toString("base64");
  const bytes = Buffer.from(token);
  new SecretMask(new Map([["key", SECRET]]), false).apply(bytes);
  expect(bytes.toString()).toBe(token);
});

test("leaves other texts, and holds nothing of them back", () => {
  const text = `${SECRET.slice(0, -1)}! firstHalf\n\n`;
  expect([masked(text), mask.openBytes(Buffer.from(text))]).toEqual([text, 0]);
});
