import * as fc from "fast-check";
import { expect, test } from "vitest";
import { EventIds } from "../../../../src/api/web/event-ids.ts";

function marked(parts: readonly string[], offset = 0): string {
  const ids = new EventIds("s", offset);
  return parts.map((part) => Buffer.from(ids.add(Buffer.from(part))).toString()).join("");
}

test.for<[string, string]>([
  ["data: a\n\ndata: b\n\n", "data: a\nid: s.9\n\ndata: b\nid: s.18\n\n"],
  ["event: x\r\ndata: a\r\n\r\n", "event: x\r\ndata: a\r\nid: s.20\n\r\n"],
  [": comment\n\n\ndata: open", ": comment\n\n\ndata: open"],
  ["id: 1\ndata: a\n\ndata: b\n\n", "id: 1\ndata: a\n\ndata: b\n\n"],
  ["idea: 1\n\n", "idea: 1\nid: s.9\n\n"],
])("marks the events of %j", ([body, expected]) => {
  expect(marked([body])).toBe(expected);
});

test("ids are the same wherever parts are cut, and after a resumption at any of them", async () => {
  const piece = fc.constantFrom("data: x", ":", "\n", "\n", "\r\n", "i", "d");
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 30 }), (pieces) => {
      const body = pieces.join("");
      fc.pre(!/^id(:|\r?$)/m.test(body));
      const whole = marked([body]);
      expect(marked(body.split(""))).toBe(whole);
      for (const { 0: line, 1: offset, index } of whole.matchAll(/id: s\.(\d+)\n[\r\n]/g)) {
        expect(marked([body.slice(Number(offset))], Number(offset))).toBe(
          whole.slice(index + line.length),
        );
      }
    }),
  );
});
