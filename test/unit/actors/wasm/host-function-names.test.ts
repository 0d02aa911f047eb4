import { expect, test } from "vitest";
import { HOST_FUNCTION_NAMES } from "../../../../src/actors/wasm/quickjs/host-function-names.ts";

/** As deployed programs number them. When you append a host function, append its name here as well. */
const STORED_ORDER = [
  ...["send", "ask", "reply", "stateGet", "statePut", "stateDelete", "stateList", "emit"],
  ...["timerSet", "timerCancel", "log", "now", "random", "config", "flag", "self"],
  ...["encode", "decode", "fail", "serve", "parseUrl", "changeUrl", "digest", "compare"],
  ...["ownHandler", "actFor", "endHandler", "eventPath", "write"],
  ...["carried", "promiseState", "promiseResult", "evaluate", "collectGarbage", "nearest"],
  ...["destroy"],
];

test("host functions keep the numbers that stored programs call them by", () => {
  const advice = "append only: a new host function belongs at the end of HOST_FUNCTION_NAMES";
  expect(HOST_FUNCTION_NAMES, advice).toEqual(STORED_ORDER);
});
