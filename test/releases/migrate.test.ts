/** `caxton migrate` on modules and projects in the manner of the earlier Rust library. */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Change, OLD_IMPORTS } from "../../cli/migrate/replacements.ts";
import { CAXTON_IMPORTS } from "../../src/actors/wasm/host/abi-imports.ts";
import { formatFunctionType } from "../../src/actors/wasm/rewrite/module-model.ts";
import { isPrintable } from "../../src/base/printable.ts";
import { runCommand } from "../support/command-line.ts";
import { startServerProcess } from "../support/server.ts";

const ROOT = join(import.meta.dirname, "../..");
const scratch = mkdtempSync(join(tmpdir(), "caxton-migrate-"));
afterAll(() => rmSync(scratch, { recursive: true }));

function project(files: Record<string, string | Uint8Array>): string {
  const folder = join(mkdtempSync(join(scratch, "project-")), "Old Agent");
  mkdirSync(folder);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return folder;
}

function assemble(text: string): Buffer {
  const [source, module] = [join(scratch, "in.wat"), join(scratch, "out.wasm")];
  writeFileSync(source, text);
  execFileSync(join(ROOT, "node_modules/.bin/wasm-as"), [source, "-o", module]);
  return readFileSync(module);
}

async function migrate(...args: string[]) {
  const { code, stdout, stderr } = await runCommand(["migrate", ...args, "-o", "json"]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  return JSON.parse(stdout) as {
    fits: boolean;
    changes: Change[];
    manifest: { status: string; text: string };
  };
}

/** Counts its messages, and answers with the count. Its memory is larger than the default of a manifest. */
const OLD = `(module
  (import "env" "log" (func $log (param i32 i32)))
  (import "env" "get_time" (func $time (result i64)))
  (import "caxton" "store_data" (func $store (param i32 i32 i32 i32) (result i32)))
  (import "caxton" "send_message" (func $send (param i32 i32) (result i32)))
  (memory (export "memory") 300)
  (func (export "agent_init") (result i32) (i32.store8 (i32.const 16) (i32.const 48)) (i32.const 0))
  (func (export "agent_shutdown"))
  (func (export "handle_message") (param i32 i32) (result i32)
    (i32.store8 (i32.const 16) (i32.add (i32.load8_u (i32.const 16)) (i32.const 1)))
    (call $log (i32.const 16) (i32.const 1))
    (i64.store (i32.const 32) (call $time))
    (drop (call $store (i32.const 16) (i32.const 1) (i32.const 32) (i32.const 8)))
    (drop (call $send (i32.const 16) (i32.const 1)))
    (i32.const 0)))`;

/** For each change: a part of the advice, and the edits that follow it. */
const EDITS: Record<string, [advice: string, ...edits: [string, string][]]> = {
  agent_init: [
    "_initialize(), without a result",
    ['"agent_init") (result i32)', '"_initialize")'],
    ["48)) (i32.const 0)", "48))"],
  ],
  agent_shutdown: ["Remove it", ['(func (export "agent_shutdown"))', ""]],
  handle_message: [
    "caxton_alloc(len: i32) -> i32",
    [
      '(func (export "handle_message")',
      '(func (export "caxton_alloc") (param i32) (result i32) (i32.const 1024)) (func (export "caxton_handle")',
    ],
  ],
  "env.log": [
    "caxton.log(level, ptr, len: i32), and pass the level 1",
    ['"env" "log" (func $log (param', '"caxton" "log" (func $log (param i32'],
    ["(call $log", "(call $log (i32.const 1)"],
  ],
  "env.get_time": [
    "caxton.now() -> f64",
    ['"env" "get_time" (func $time (result i64', '"caxton" "now" (func $time (result f64'],
    ["(call $time)", "(i64.trunc_f64_u (f64.div (call $time) (f64.const 1000)))"],
  ],
  "caxton.store_data": [
    "caxton.state_put(",
    [
      '"store_data" (func $store (param i32 i32 i32 i32) (result i32)',
      '"state_put" (func $store (param i32 i32 i32 i32)',
    ],
    ["(drop (call $store", "(block (call $store"],
  ],
  "caxton.send_message": [
    "To answer a message, use caxton.reply",
    [
      '"send_message" (func $send (param i32 i32) (result i32)',
      '"reply" (func $send (param i32 i32)',
    ],
    // The draft's header, for a text of one byte, comes before the content.
    [
      "(drop (call $send (i32.const 16) (i32.const 1)))",
      "(i32.store8 (i32.const 3) (i32.const 2)) (i32.store (i32.const 12) (i32.const 1)) (call $send (i32.const 0) (i32.const 17))",
    ],
  ],
};

const oldModule = assemble(OLD);

test("a module that is changed as advised deploys with the written manifest, and answers", async () => {
  const server = await startServerProcess({});
  onTestFinished(async () => {
    await server.kill("SIGTERM");
  });
  const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
  const old = {
    name: "Echo_Agent",
    resources: { memory: "10MB", cpu: "100m" },
    environment: { TIMEOUT_MS: 5000 },
  };
  const folder = project({ "echo.wasm": oldModule, "agent-manifest.json": JSON.stringify(old) });
  const module = join(folder, "echo.wasm");

  const { fits, changes, manifest } = await migrate(module);
  expect({ fits, status: manifest.status }).toEqual({ fits: false, status: "written" });
  expect(changes.map(({ name }) => name)).toEqual([...Object.keys(EDITS), "resources.cpu"]);
  expect((await caxton("agent", "deploy", folder)).stderr).toContain("INVALID_MODULE");

  let source = OLD;
  for (const { name, replacement } of changes.slice(0, -1)) {
    const [advice, ...edits] = EDITS[name]!;
    expect(replacement).toContain(advice);
    for (const [from, to] of edits) source = source.replace(from, () => to);
  }
  writeFileSync(module, assemble(source));
  expect(await migrate(module)).toMatchObject({ fits: true, manifest: { status: "kept" } });
  expect(await caxton("agent", "deploy", folder)).toMatchObject({ code: 0 });
  for (const count of ["1", "2"]) {
    const asked = await caxton("message", "ask", "--to", "default/echo-agent/a", "--content", "hi");
    expect(asked.stdout).toBe(count);
  }
  const deployed = await caxton("agent", "inspect", "echo-agent", "-o", "json");
  expect(deployed.stdout).toMatch(
    /"memoryPagesMax": 600[^]*TIMEOUT_MS|TIMEOUT_MS[^]*"memoryPagesMax": 600/,
  );
});

test("the advice has the types of today's host calls", () => {
  const calls = [...OLD_IMPORTS.values()].flatMap(({ replacement }) => [
    ...replacement.matchAll(/caxton\.(\w+)\((.*?)\)(?: -> (\w+))?/g),
  ]);
  expect(calls.length).toBeGreaterThan(15);
  for (const [, name, parameters, result = "()"] of calls) {
    // A type holds for all names before it.
    const types = parameters!.replace(/\w+(?=(?:, \w+)*: (\w+))(?:: \w+)?/g, "$1");
    expect(`(${types}) -> ${result}`, name).toBe(
      formatFunctionType(CAXTON_IMPORTS[name as "send"]),
    );
  }
});

test("lists the changes of a project with file and line, and skips comments and builds", async () => {
  const folder = project({
    "Cargo.toml":
      '[package]\nname = "old"\n[dependencies]\ncaxton-sdk = "0.1"\n# js-sys = "1"\n[dependencies.web-sys]\n',
    "src/lib.rs": `\uFEFFconst URL: &str = "http://example.org/*";
#[link(wasm_import_module = "caxton")]
extern "C" {
    // fn sleep_micros(us: u64);
    #[link_name = "load_data"]
    fn load(k: *const u8, n: usize, b: *mut u8, m: usize) -> i32;
    fn teleport();
    fn now() -> f64;
}
extern "C" { fn get_time() -> i64; fn strlen(s: *const u8) -> usize; }
/* #[no_mangle] fn get_response() {} */
#[no_mangle]
pub extern "C" fn handle_message(p: *const u8, n: usize) -> i32 { 0 }
fn shutdown() {}`.replaceAll("\n", "\r\n"),
    "src/main.rs": "use caxton::Caxton;\nlet host = Caxton::new(config);\nhost.spawn_agent(bytes);",
    "go/main.go": "//export agent_init\nfunc a() {}\n//go:wasmimport env send_message\nfunc s()",
    "assembly/index.ts":
      '@external("env", "log")\ndeclare function log(): void;\ndeclare function random_u32(): u32;\nexport function init(): void {}',
    "c/agent.c":
      '__attribute__((import_module("caxton"), import_name("set_timer"))) int t(long long);',
    "text.wat": ';; (export "agent_init")\n(func (export "handle_timer"))',
    "target/generated.rs": "#[no_mangle] fn handle_message() {}",
  });
  const { stdout } = await runCommand(["migrate", folder]);
  expect(stdout.replaceAll(`${folder}/`, "").match(/^\S+:\d+: .*/gm)).toEqual([
    "Cargo.toml:4: dependency caxton-sdk",
    "Cargo.toml:6: dependency web-sys",
    "assembly/index.ts:1: import env.log",
    "assembly/index.ts:3: import random_u32",
    "c/agent.c:1: import caxton.set_timer",
    "go/main.go:1: export agent_init",
    "go/main.go:3: import env.send_message",
    "src/lib.rs:5: import caxton.load_data",
    "src/lib.rs:7: import caxton.teleport",
    "src/lib.rs:10: import get_time",
    "src/lib.rs:13: export handle_message",
    "src/main.rs:2: library Caxton::new",
    "src/main.rs:3: library spawn_agent",
    "text.wat:2: export handle_timer",
  ]);
  expect(stdout).toContain("With the kit for Rust: caxton::state_get");
  expect(readFileSync(join(folder, "agent.yaml"), "utf8")).toContain("name: old-agent");
});

test("replaces a manifest only when it is asked to, and writes nothing in a dry run", async () => {
  const folder = project({ "old.wat": OLD });
  const file = join(folder, "agent.yaml");
  expect((await migrate(join(folder, "old.wat"), "--dry-run")).changes).toHaveLength(7);
  expect(existsSync(file)).toBe(false);
  const mine = "name: mine\nresources: {memory: 64Mi}\nenvironment: {KEY: {secret: key}}\n";
  writeFileSync(file, mine);
  expect((await migrate(folder)).manifest.status).toBe("kept");
  await migrate(folder, "--force", "--dry-run");
  expect(readFileSync(file, "utf8")).toBe(mine);
  const { changes } = await migrate(folder, "--force");
  expect(changes.at(-1)).toMatchObject({ kind: "manifest", name: "environment.KEY" });
  expect(readFileSync(file, "utf8")).toMatch(/name: mine[^]*memoryPagesMax: 1024\n$/);
});

test.for(["probe-rust", "probe-go", "probe-c", "probe-component", "adder"])(
  "finds nothing to change in %s",
  async (name) => {
    const folder = project({});
    cpSync(join(ROOT, "test/agents/fixtures", name), folder, { recursive: true });
    expect(await migrate(folder)).toMatchObject({ fits: true, changes: [] });
  },
);

const component = readFileSync(join(ROOT, "test/agents/fixtures/wasi-component/agent.wasm"));

test.for([
  ["a.wasm", "hello", 6, /Not WebAssembly/],
  ["a.wasm", "", 6, /Not WebAssembly/],
  ["a.wasm", oldModule.subarray(0, 100), 6, /not a valid WebAssembly module[^]*INVALID_MODULE/],
  ["a.wasm", component.subarray(0, 8), 6, /is a component that Caxton can't run/],
  ["a.rs", "fn main() {}", 2, /no source that uses the earlier library/],
  ["", "", 2, /has no module/],
  ["absent", "", 2, /Can't read/],
] as const)("refuses bad input and writes nothing: %#", async ([name, content, code, error]) => {
  const folder = project(name.includes(".") ? { [name]: content } : {});
  const outcome = await runCommand(["migrate", join(folder, name)]);
  expect(outcome).toMatchObject({ code, stdout: "", stderr: expect.stringMatching(error) });
  expect(existsSync(join(folder, "agent.yaml"))).toBe(false);
});

test("names in a module can't control the terminal, fake a line or fill the screen", async () => {
  const name = `\\1b[2J\\1b[31m\\0aWrote nothing.${"x".repeat(5000)}`;
  const module = assemble(
    `(module (import "constructor" "${name}" (func)) (import "__wbindgen_placeholder__" "toString" (func)) (func (export "_start")))`,
  );
  const { stdout } = await runCommand(["migrate", project({ "a.wasm": module }), "--dry-run"]);
  expect(isPrintable(stdout)).toBe(true);
  expect(stdout).not.toMatch(/^Wrote|x{1000}/m);
  for (const advice of [
    "\\x1b[2J",
    "Remove wasm-bindgen",
    "Build a reactor",
    "export caxton_handle",
  ]) {
    expect(stdout).toContain(advice);
  }
});
