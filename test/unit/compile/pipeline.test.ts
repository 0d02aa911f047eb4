import { describe, expect, test } from "vitest";
import { deployPipeline, type DeployAgentLimits } from "../../../src/compile/pipeline/pipeline.ts";
import {
  ModuleBuilder,
  OPS,
  VOID,
  agentBuilder,
  br,
  call,
  global,
  i32,
  loop,
  type Code,
} from "../../support/wasm-builder.ts";

const LIMITS: DeployAgentLimits = {
  memoryPagesMax: 16,
  tableElementsMax: 100,
  callDepthMax: 500,
  fuelPerMessage: 500_000,
  fuelPerDeployment: 1_000_000,
};

function deploy(bytes: Uint8Array, limits: Partial<DeployAgentLimits> = {}) {
  return deployPipeline(bytes, { ...LIMITS, ...limits }, { moduleBytesMax: 100_000 });
}

/** Returns the findings for a refused module, and the stage that refused it. */
function refusalOf(bytes: Uint8Array, limits: Partial<DeployAgentLimits> = {}) {
  const outcome = deploy(bytes, limits);
  if (outcome.passed) throw new Error("the module passed");
  const last = outcome.stages.at(-1)!;
  expect(last.passed).toBe(false);
  expect(last.findings).toEqual(outcome.refusal.findings);
  return {
    code: outcome.refusal.code,
    stage: last.stage,
    text: last.findings.map(({ message }) => message).join(" "),
  };
}

/** An agent whose `_initialize` is this. */
function initializing(body: Code): ModuleBuilder {
  const builder = agentBuilder();
  builder.function({ body, exported: "_initialize" });
  return builder;
}

const SPIN = loop(VOID, br(0));

describe("a module that passes", () => {
  test("comes back rewritten, with a report of four stages", () => {
    const builder = initializing([...i32(2), ...OPS.memoryGrow, ...OPS.drop]);
    builder.table(7);
    builder.function({ results: ["i32"], body: i32(0), exported: "caxton_health" });
    const outcome = deploy(builder.build());
    if (!outcome.passed) throw outcome.refusal;
    expect(outcome.stages.map(({ stage }) => stage)).toEqual([
      "static",
      "sandbox",
      "contract",
      "resources",
    ]);
    for (const { passed, findings } of outcome.stages) {
      expect(passed).toBe(true);
      expect(findings).toEqual([]);
    }
    expect(outcome.stages[2]?.facts).toEqual({ optionalExports: "_initialize, caxton_health" });
    expect(outcome.stages[3]?.facts).toMatchObject({
      memoryPages: "3",
      memoryPagesMax: "16",
      tableElements: "7",
      functions: "4",
      fuelInitialize: String(3 + 1000 + 2 * 8192),
      snapshots: "memory image, 0 bytes from the start",
    });
    expect(WebAssembly.validate(outcome.code.module.bytes)).toBe(true);
  });

  test("may call the host and WASI while it initialises", () => {
    const builder = new ModuleBuilder();
    const now = builder.importFunction("caxton", "now", [], ["f64"]);
    const log = builder.importFunction("caxton", "log", ["i32", "i32", "i32"], []);
    const write = builder.importFunction(
      "wasi_snapshot_preview1",
      "fd_write",
      ["i32", "i32", "i32", "i32"],
      ["i32"],
    );
    const random = builder.importFunction(
      "wasi_snapshot_preview1",
      "random_get",
      ["i32", "i32"],
      ["i32"],
    );
    builder.memory(1);
    builder.export("memory", 2, 0);
    builder.function({
      params: ["i32"],
      results: ["i32"],
      body: i32(64),
      exported: "caxton_alloc",
    });
    builder.function({
      params: ["i32", "i32"],
      results: ["i32"],
      body: i32(0),
      exported: "caxton_handle",
    });
    const calls = [
      ...[...call(now), ...OPS.drop],
      ...[...i32(1), ...i32(0), ...i32(8), ...call(log)],
      ...[...i32(512), ...i32(32), ...call(random), ...OPS.drop],
      // Eight bytes to standard output; traps unless all of them are taken.
      ...[...i32(100), ...i32(0), 0x36, 2, 0, ...i32(104), ...i32(8), 0x36, 2, 0],
      ...[...i32(1), ...i32(100), ...i32(1), ...i32(120), ...call(write), ...OPS.drop],
      ...[...i32(120), 0x28, 2, 0, ...i32(8), 0x47, 0x04, VOID, ...OPS.unreachable, 0x0b],
    ];
    builder.function({ body: calls, exported: "_initialize" });
    const outcome = deploy(builder.build());
    expect(outcome.stages.at(-1)).toMatchObject({ stage: "resources", passed: true });
  });

  test("runs alike each time: the sandbox is deterministic", () => {
    const bytes = initializing([...i32(1), ...OPS.memoryGrow, ...OPS.drop]).build();
    const [first, second] = [deploy(bytes), deploy(bytes)];
    expect(second.stages.map(({ facts }) => facts)).toEqual(first.stages.map(({ facts }) => facts));
  });
});

describe("a module is refused", () => {
  test("by the static stage, without being run", () => {
    const { code, stage, text } = refusalOf(Uint8Array.from([1, 2, 3]));
    expect([code, stage]).toEqual(["INVALID_MODULE", "static"]);
    expect(text).toMatch(/Not WebAssembly/);
    const builder = agentBuilder();
    builder.custom(
      "padding",
      Array.from({ length: 100_001 }, () => 0),
    );
    expect(refusalOf(builder.build())).toMatchObject({
      code: "MODULE_TOO_LARGE",
      stage: "static",
    });
  });

  test("when its start function never ends: fuel stops it", () => {
    const builder = agentBuilder();
    builder.start(builder.function({ body: SPIN }));
    const { stage, text } = refusalOf(builder.build());
    expect(stage).toBe("sandbox");
    expect(text).toBe(
      "The module's initialisation failed: it used all its fuel (limits.fuelPerDeployment is 1000000).",
    );
  });

  test("when every instance would have to initialise on the fuel of a message, and can't", () => {
    // A mutable reference is no part of a memory image.
    const builder = initializing(SPIN);
    builder.global("funcref", true, [0xd0, 0x70]);
    expect(refusalOf(builder.build()).text).toMatch(/limits\.fuelPerMessage is 500000/);
  });

  test("when its initialisation recurses too deep, traps or leaves", () => {
    const deep = agentBuilder();
    deep.function({ body: call(2), exported: "_initialize" });
    expect(refusalOf(deep.build()).text).toMatch(/more calls than limits\.callDepthMax \(500\)/);
    expect(refusalOf(deep.build(), { callDepthMax: 1e9, fuelPerDeployment: 1e10 }).text).toMatch(
      /more calls than fit on the stack of a build/,
    );
    expect(refusalOf(initializing(OPS.unreachable).build()).text).toMatch(
      /initialisation failed: unreachable\./,
    );
    const leaving = new ModuleBuilder();
    const exit = leaving.importFunction("wasi_snapshot_preview1", "proc_exit", ["i32"], []);
    leaving.memory(1);
    leaving.export("memory", 2, 0);
    const i32s = ["i32"] as const;
    leaving.function({ params: i32s, results: i32s, body: i32(0), exported: "caxton_alloc" });
    leaving.function({
      params: ["i32", "i32"],
      results: i32s,
      body: i32(0),
      exported: "caxton_handle",
    });
    leaving.function({ body: [...i32(7), ...call(exit)], exported: "_initialize" });
    expect(refusalOf(leaving.build()).text).toMatch(/proc_exit\(7\)/);
  });

  test("when its data does not fit into its memory", () => {
    const builder = agentBuilder();
    builder.data(
      65_530,
      Array.from({ length: 100 }, () => 1),
    );
    const { stage, text } = refusalOf(builder.build());
    expect(stage).toBe("sandbox");
    expect(text).toMatch(/^The module can't be instantiated: .*data segment/);
  });

  test("when caxton_alloc traps, or points outside memory", () => {
    const withAlloc = (body: Code): Uint8Array => {
      const builder = new ModuleBuilder();
      builder.memory(1);
      builder.export("memory", 2, 0);
      builder.function({ params: ["i32"], results: ["i32"], body, exported: "caxton_alloc" });
      const params = ["i32", "i32"] as const;
      builder.function({ params, results: ["i32"], body: i32(0), exported: "caxton_handle" });
      return builder.build();
    };
    const trapping = refusalOf(withAlloc(OPS.unreachable));
    expect(trapping).toMatchObject({ stage: "sandbox", text: "caxton_alloc failed: unreachable." });
    const outside = refusalOf(withAlloc(i32(-4)));
    expect(outside.stage).toBe("contract");
    expect(outside.text).toMatch(/address 4294967292, which lies outside the 65536 bytes/);
    expect(refusalOf(withAlloc(i32(65_536 - 15))).stage).toBe("contract");
    expect(deploy(withAlloc(i32(65_536 - 16))).passed).toBe(true);
  });

  test("when it says that it is not healthy", () => {
    const builder = agentBuilder();
    const value = builder.global("i32", true, i32(3));
    builder.function({ results: ["i32"], body: global.get(value), exported: "caxton_health" });
    expect(refusalOf(builder.build())).toMatchObject({
      stage: "contract",
      text: "caxton_health answers 3 before the first message; 0 is healthy.",
    });
  });
});
