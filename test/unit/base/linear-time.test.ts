/**
 * Inputs that a careless decoder takes the square of their length for. They are long enough that this would be minutes: the
 * time limit ends such a test.
 */
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { describe, expect, test } from "vitest";
import {
  checkFields,
  checkJsonValues,
  checkRequestBytes,
} from "../../../src/api/http/request-size.ts";
import { decodeRequest } from "../../../src/api/rest/decode-request.ts";
import { readHttpRules } from "../../../src/api/rest/schema.ts";
import { Router } from "../../../src/api/rest/router.ts";
import { CaxtonError } from "../../../src/base/errors.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import { nearest } from "../../../src/base/config/nearest.ts";
import { parseMapping } from "../../../src/base/config/schema.ts";

const COUNT = 40_000;

function numbered(text: (i: number) => string, count: number): string {
  return Array.from({ length: count }, (_, i) => text(i)).join("\n");
}

describe("a manifest or a configuration", () => {
  test.each([
    ["an error on each line", "]\n".repeat(2 * COUNT), "Unexpected flow-seq-end token"],
    ["a key many times", "a: 1\n".repeat(COUNT), "Map keys must be unique"],
    [
      "many aliases",
      `x:\n${numbered((i) => `- &a${i} 1\n- *a${i}`, COUNT / 4)}`,
      "more than 100 aliases",
    ],
    ["lists within lists", "[".repeat(COUNT), "more than 100 levels"],
    ["many documents", "a: 1\n---\n".repeat(COUNT), "expected one document"],
  ])("%s", (_, text, why) => {
    const parsed = parseMapping(text);
    expect(parsed).toMatchObject({ ok: false });
    const { findings } = parsed as { findings: readonly { message: string }[] };
    expect(findings[0]!.message).toContain(why);
    expect(findings.length).toBeLessThanOrEqual(100);
  });

  test("many keys, all of them good", () => {
    const parsed = parseMapping(numbered((i) => `k${i}: ${i}`, COUNT));
    expect(parsed.ok && Object.keys(parsed.value)).toHaveLength(COUNT);
  });
});

test("a long word is like none", () => {
  const word = "a".repeat(COUNT * 100);
  expect(nearest(word, [word, "a"])).toBeUndefined();
});

describe("a request", () => {
  const router = new Router(readHttpRules());
  const refusal = (verb: string, path: string, text?: string): CaxtonError => {
    const { pathname, searchParams: query } = new URL(path, "http://localhost");
    const body = text === undefined ? undefined : { value: JSON.parse(text) as unknown, text };
    try {
      decodeRequest(router.find(verb, pathname), { query, headers: {}, body });
    } catch (error) {
      if (error instanceof CaxtonError) return error;
      throw error;
    }
    throw new Error("the request was taken");
  };

  test("many fields that are not known: the first are named", () => {
    const text = `{${numbered((i) => `"f${i}":1,`, COUNT)}"receiver":"a/b/c"}`;
    const { findings } = refusal("POST", "/api/v1/messages", text);
    expect(findings).toHaveLength(100);
    expect(findings[0]).toEqual({ at: "f0", message: "is not a field" });
  });

  test("a name and a path as long as a book", () => {
    const name = "n".repeat(COUNT * 100);
    const { findings } = refusal("POST", "/api/v1/messages", `{"${name}":1}`);
    expect(findings[0]!.at.length).toBeLessThan(2000);
    expect(refusal("GET", `/${name}`).message.length).toBeLessThan(2000);
  });

  test("many parameters", () => {
    const query = Array.from({ length: COUNT }, (_, i) => `p${i}=1`).join("&");
    expect(refusal("GET", `/api/v1/actors?${query}`).findings).toHaveLength(100);
  });
});

describe("a request with more values than any valid one is refused before it is decoded", () => {
  const config = new LiveConfig({ sets: [] });
  const files = (count: number): string => numbered((i) => `"f${i}": "[,{\\"",`, count);

  test("JSON", () => {
    const deploy = (count: number) => Buffer.from(`{"bundle":{"files":{${files(count)}"a":""}}}`);
    const check = (method: string, json: Buffer) => () => checkJsonValues(method, json, config);
    expect(check("DeployAgent", deploy(5000))).not.toThrow();
    expect(check("DeployAgent", deploy(COUNT))).toThrow("more than 10000 values");
    const content = (values: number) => Buffer.from(`{"content":[${"1,".repeat(values)}1]}`);
    expect(check("Ask", content(2_000_000))).not.toThrow();
    expect(check("Ask", content(2_010_000))).toThrow("more than 2010000 values");
  });

  test("protobuf", () => {
    const deploy = (count: number): Uint8Array => {
      const bundle = new BinaryWriter();
      for (let i = 0; i < count; i++)
        bundle.uint32((2 << 3) | 2).bytes(Buffer.from(`\n\x01${i % 9}`));
      return new BinaryWriter()
        .uint32((3 << 3) | 2)
        .bytes(bundle.finish())
        .finish();
    };
    const check = (count: number) => () => checkFields("DeployAgent", deploy(count), config);
    expect(check(5000)).not.toThrow();
    expect(check(COUNT)).toThrow("more than 10000 values");
    const module = new BinaryWriter().uint32((2 << 3) | 2).bytes(Buffer.alloc(COUNT, 1));
    checkFields("DeployAgent", module.finish(), config);
  });

  test.for(["DeployAgent", "RehearseAgent"])("%s takes a large program", (method) => {
    const check = (bytes: number) => () => checkRequestBytes(method, "protobuf", bytes, config);
    expect(check(config.current.limits.moduleBytesMax)).not.toThrow();
    expect(check(2 ** 31)).toThrow("The request has more than");
  });
});
