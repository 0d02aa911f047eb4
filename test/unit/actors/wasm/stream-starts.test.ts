import { expect, test } from "vitest";
import {
  AUTHOR,
  type Content,
  RUNTIME,
  type Value,
} from "../../../../src/actors/wasm/heap/heap.ts";
import { hasOnlyStarted } from "../../../../src/actors/wasm/upgrade/check/stream-starts.ts";

const flag = (value: boolean): Value => ({ type: "boolean", value, address: 0 });

function controller(changes: Record<string, Value>, origin = RUNTIME): Content {
  const fields = {
    "._started": flag(false),
    "._closeRequested": flag(false),
    "._queue": 8,
    ...changes,
  };
  const [keys, values] = [Object.keys(fields), Object.values(fields)];
  return { kind: "record", type: "Controller", origin, keys, values, items: [] };
}

test.each([
  ["a start", {}, RUNTIME, true],
  ["another changed field", { "._closeRequested": flag(true) }, RUNTIME, false],
  ["a replaced object", { "._queue": 16 }, RUNTIME, false],
  ["an added field", { ".note": flag(true) }, RUNTIME, false],
  ["an object of the author", {}, AUTHOR, false],
])("tells whether a stream has only started: %s", (_, changes, origin, expected) => {
  const now = controller({ "._started": flag(true), ...changes }, origin);
  expect(hasOnlyStarted(controller({}, origin), now)).toBe(expected);
});
