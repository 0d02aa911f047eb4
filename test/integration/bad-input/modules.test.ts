/** Refused modules and manifests leave the agent of that name as it was. Each reason is tested where modules are checked. */
import { status } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type ServerProcess, startServerProcess } from "../../support/server.ts";
import { agentBuilder, br, bulk, type Code, i32, loop, VOID } from "../../support/wasm-builder.ts";
import { bytes, fixtureModule, manifest, refusal, Wire } from "../../support/wire.ts";
import { expectRefused, Witness } from "./witness.ts";

const MODULE_BYTES_MAX = 32_768;

let server: ServerProcess;
let wire: Wire;
let witness: Witness;

beforeAll(async () => {
  server = await startServerProcess({
    sets: [`limits.moduleBytesMax=${MODULE_BYTES_MAX}`, "limits.messageBytesMax=262144"],
  });
  wire = new Wire(server.endpoint);
  witness = await Witness.deploy(wire);
});

afterAll(async () => {
  wire.close();
  await server.dispose();
});

function oversized(moduleBytes: number): Uint8Array {
  const builder = agentBuilder();
  builder.custom("padding", Array<number>(moduleBytes).fill(0));
  return builder.build();
}

function starting(body: Code): Uint8Array {
  const builder = agentBuilder();
  builder.start(builder.function({ body }));
  return builder.build();
}

const FILL_A_PAGE = [...i32(0), ...i32(0), ...i32(65_536), ...bulk(11, 0)];

describe("a module that is refused leaves the agent of its name alone", () => {
  test.each<[string, () => Uint8Array, RegExp]>([
    ["not WebAssembly", () => bytes("#!/bin/sh\necho hi\n"), /Not WebAssembly/],
    [
      "start function that fills memory for ever",
      () => starting(loop(VOID, FILL_A_PAGE, br(0))),
      /initialisation failed.*(fuel|longer than)/,
    ],
  ])("%s", async (_name, make, why) => {
    const spec = "{limits: {memoryPagesMax: 4, fuelPerDeployment: 100000000}}";
    await expectRefused(wire.deploy(manifest("witness", spec), make()), "INVALID_MODULE", why);
    await witness.expectUnchanged();
  });

  test("oversized", async () => {
    const deploying = wire.deploy(manifest("witness"), oversized(MODULE_BYTES_MAX));
    const error = await expectRefused(deploying, "MODULE_TOO_LARGE", /limits\.moduleBytesMax/);
    expect(error.message).toMatch(/has \d+ bytes; limits\.moduleBytesMax is 32768/);
    await witness.expectUnchanged();
  });

  test("oversized beyond what the transport takes in", async () => {
    const error = await refusal(wire.deploy(manifest("witness"), new Uint8Array(2_000_000)));
    expect(status[error.status]).toBe("RESOURCE_EXHAUSTED");
    expect(error.message).toMatch(/larger than max \(20000\d\d vs \d+\)/);
    await witness.expectUnchanged();
  });
});

describe("a manifest that is refused leaves the agent of its name alone", () => {
  test.each<[string, string, RegExp, string]>([
    [
      "unknown key, the nearest valid one is named",
      "{limits: {mailboxMessageMax: 10}}",
      /spec\.limits\.mailboxMessageMax: unknown key/,
      'Did you mean "mailboxMessagesMax"?',
    ],
    [
      "impossible limit: more memory than WebAssembly has",
      "{limits: {memoryPagesMax: 70000}}",
      /spec\.limits\.memoryPagesMax: must be at most 16384, found 70000/,
      "",
    ],
    [
      "impossible limit: messages larger than the node takes",
      "{limits: {messageBytesMax: 1000000}}",
      /messageBytesMax: must be at most the node's limits\.messageBytesMax \(262144\)/,
      "",
    ],
    [
      "impossible limit: not a number",
      "{limits: {fuelPerMessage: lots}}",
      /spec\.limits\.fuelPerMessage: .*found "lots"/,
      "",
    ],
  ])("%s", async (_name, spec, why, hint) => {
    const deploying = wire.deploy(manifest("witness", spec), fixtureModule("echo"));
    const error = await expectRefused(deploying, "INVALID_MANIFEST", why);
    expect(error.detail!.findings).toEqual([expect.objectContaining({ hint })]);
    await witness.expectUnchanged();
  });
});
