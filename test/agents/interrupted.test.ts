import { expect, test } from "vitest";
import { isInterrupted } from "../../sdk/agent/runtime/interrupted.ts";

const cut = Object.assign(new TypeError("cut"), { code: "OUTCOME_UNKNOWN" });
const refused = Object.assign(new Error("refused"), { code: "EGRESS_DENIED" });
const circle = new Error("circle");
circle.cause = new Error("again", { cause: circle });
const endless = (): object => ({
  get cause() {
    return endless();
  },
});

test.each([
  ["the failure itself", cut, true],
  ["a cause of a cause", new Error("a", { cause: new Error("b", { cause: cut }) }), true],
  ["an error part of a stream", { type: "error", error: cut }, true],
  ["one of several errors", new AggregateError([refused, cut]), true],
  ["the last of several attempts", { errors: [refused, cut], lastError: cut }, true],
  ["an earlier attempt", { errors: [cut, refused], lastError: refused }, false],
  ["another failure", new Error("a", { cause: refused }), false],
  ["errors that contain each other", circle, false],
  ["causes without end", endless(), false],
  ["a value that is no object", "OUTCOME_UNKNOWN", false],
  ["null", null, false],
])("isInterrupted of %s", (_, error, expected) => {
  expect(isInterrupted(error)).toBe(expected);
});
