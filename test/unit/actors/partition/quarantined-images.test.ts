/** Images of quarantined actors, on a real shard with real WebAssembly. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ShardDriver } from "../../../support/shard-driver.ts";

const wasm = readFileSync(join(import.meta.dirname, "../../../agents/fixtures/adder/agent.wasm"));
const ANNA = "default/adder/anna";

function driverWithQuarantine(): ShardDriver {
  const driver = new ShardDriver([{ name: "adder", wasm }]);
  driver.ask(ANNA, "5");
  driver.control({ kind: "hold", actor: ANNA, code: "PROCESS_CRASH", reason: "test" });
  driver.settle();
  return driver;
}

test("a quarantined actor gets an image, lets the log be trimmed, and stays quarantined", () => {
  const driver = driverWithQuarantine();
  // The first checkpoint has the actor replayed, and the second stores its image.
  driver.checkpoint();
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.settle();
  const { logFloor, stateFrameNo } = driver.trims.at(-1)!.checkpoint;
  expect(logFloor).toBe(stateFrameNo + 1);
  const inspect = () => driver.query({ kind: "actor", partition: 0, address: ANNA });
  expect(inspect()).toMatchObject({ status: "quarantined", memoryBytes: 0 });
  driver.restart();
  expect(inspect()).toMatchObject({ status: "quarantined", reason: "PROCESS_CRASH: test" });
  driver.control({ kind: "release", actor: ANNA });
  expect(driver.ask(ANNA, "1")?.text).toBe("6 2");
});

test("an actor that is released during this replay has all its turns", () => {
  const driver = new ShardDriver([{ name: "adder", wasm }]);
  driver.ask(ANNA, "5");
  driver.checkpoint();
  driver.ask(ANNA, "2");
  driver.control({ kind: "hold", actor: ANNA, code: "PROCESS_CRASH", reason: "test" });
  driver.settle();
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.run();
  driver.control({ kind: "release", actor: ANNA });
  expect(driver.ask(ANNA, "1")?.text).toBe("8 3");
});
