/** An A/B test through the command line, on a server that is killed meanwhile. */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { GetFlagReportResponse } from "../../src/gen/caxton/v1/flag.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, refusal, Wire } from "../support/wire.ts";

const AGENT = `
import type { Context, Message } from "caxton";

let seen = "";

export async function onMessage({ text }: Message, ctx: Context) {
  if (text === "switch") return String(ctx.flag("fast"));
  if (text === "bad outcome") ctx.outcome("not a name");
  if (text.startsWith("compute")) for (let i = Number(text.slice(7)); i > 0; i--) Math.sqrt(i);
  const variant = ctx.variant("prompt") ?? "-";
  seen += variant[0];
  if (text.startsWith("http")) {
    for await (const _ of (await fetch(text + variant)).body!);
    if (variant === "short") ctx.outcome("ordered");
  }
  return seen;
}
`;

/** Reports its tokens like Anthropic's stream: in several events, each of which includes the earlier ones. */
const model = createServer(({ url }, response) => {
  response.write('data: {"usage":{"input_tokens":10,"output_tokens":1}}\n\n');
  response.end(`data: {"usage":{"output_tokens":${url === "/short" ? 5 : 90}}}\n\n`);
});
const directory = mkdtempSync(join(tmpdir(), "caxton-flags-"));
const KEYS = Array.from({ length: 100 }, (_, i) => `customer-${i}`);
let modelUrl: string;
let server: ServerProcess;
let wire: Wire;

async function start(env = {}): Promise<void> {
  server = await startServerProcess({
    directory,
    env,
    sets: ["egress.allowedAddresses=127.0.0.1"],
  });
  wire = new Wire(server.endpoint);
}

async function restart(env = {}): Promise<void> {
  wire.close();
  await server.kill("SIGKILL");
  await start(env);
}

function deploy(flags: object) {
  const spec = JSON.stringify({ attemptsMax: 1, egress: [{ host: modelUrl }], flags });
  return wire.deployTypeScript(manifest("shop", spec), { "index.ts": AGENT });
}

const caxton = (line: string) => runCommand(line.split(" "), { CAXTON_ENDPOINT: server.endpoint });
const ask = (key: string, text = "") => wire.askText(`default/shop/${key}`, text);
const askAll = (text = "") => Promise.all(KEYS.map((key) => ask(key, text)));

async function printed(line: string): Promise<string> {
  const { code, stdout, stderr } = await caxton(line);
  expect({ code, stderr }).toMatchObject({ code: 0 });
  return stdout;
}

const report = async () =>
  JSON.parse(await printed("flag report shop prompt -o json")) as GetFlagReportResponse;

beforeAll(async () => {
  await new Promise<void>((resolve) => model.listen(0, "127.0.0.1", resolve));
  modelUrl = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  await start();
  await deploy({ fast: false });
});

afterAll(async () => {
  wire.close();
  model.close();
  await server.dispose();
  rmSync(directory, { recursive: true, force: true });
});

test("compares two variants, in the report and in the metrics", async () => {
  expect(await printed("flag set shop prompt --split long=50,short=50")).toBe(
    "prompt of default/shop is long=50,short=50\n",
  );
  const short = (await askAll(`${modelUrl}/`)).filter((seen) => seen === "s").length;
  const long = KEYS.length - short;

  expect((await report()).variants).toMatchObject([
    { name: "long", actors: long, messages: long, failures: 0, modelTokens: 100 * long },
    { name: "short", modelTokens: 15 * short, outcomes: [{ name: "ordered", count: short }] },
  ]);
  const table = await printed("flag report shop prompt");
  expect(table).toMatch(/^ordered +long: 0.0% +short: 100.0% +<0.001 +unlikely to be chance$/m);
  expect(table).toMatch(/^messages +long: 1 +short: 1 +1.000 +could be chance$/m);
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  const labels = 'agent="default/shop",flag="prompt",variant="short"';
  expect(metrics).toContain(`caxton_flag_model_tokens{${labels}} ${15 * short}\n`);
  expect(metrics).toContain(`caxton_flag_outcomes{${labels},outcome="ordered"} ${short}\n`);
  expect(metrics).toContain(`caxton_flag_p_value{${labels},measure="messages"} 1\n`);
});

test("keeps counts and variants over a kill, and finishes a change that the kill has interrupted", async () => {
  await printed("flag set shop prompt --split long=1,short=99");
  const before = await askAll();
  expect(new Set(before)).toEqual(new Set(["ll", "ss"]));
  const counted = await report();
  await restart({ CAXTON_FAULT_POINT: "flag.after-record:1" });
  expect(await report()).toEqual(counted);

  await caxton("flag set shop prompt short");
  expect(await server.ended).toMatchObject({ signal: "SIGKILL" });
  await restart();

  expect(await askAll()).toEqual(before.map((seen) => `${seen}s`));
});

test("replays long turns exactly, also if the flag has changed while they ran", async () => {
  const name = (variant: string) => printed(`flag set shop prompt --key thinker=${variant}`);
  await printed("flag set shop prompt --split long=0,short=100 --key thinker=long");
  await ask("thinker", "compute 300000");
  await name("short");
  expect(await ask("thinker", "compute 300000")).toBe("ls");
  await wire.send({ receiver: "default/shop/thinker", content: Buffer.from("compute 1000000") });
  await name("long");
  const seen = await ask("thinker");
  await restart();
  expect(await ask("thinker")).toBe(`${seen}l`);
});

test("warns of a flag whose name is close to a declared one", async () => {
  for (const name of ["Fast", "fas_"]) {
    expect((await caxton(`flag set shop ${name} true`)).stderr).toContain("declares fast, not");
    await printed(`flag remove shop ${name}`);
  }
});

test("lets what is set take precedence over deployments, until it is removed", async () => {
  await printed("flag set shop fast true");
  await deploy({ fast: false, prompt: { split: { manifest: 100 } } });
  expect([await ask("new", "switch"), await ask("new")]).toEqual(["true", "s"]);
  expect(await printed("flag list")).toMatch(/fast +true +0 +flag set, over the manifest\n/);

  expect(await printed("flag remove shop fast")).toContain("is false, as in the manifest");
  await printed("flag remove shop prompt");
  expect([await ask("new", "switch"), await ask("new")]).toEqual(["false", "sm"]);
});

test.each([
  ["set shop other --split a=60,b=60", "the weights must add up to 100, found 120"],
  ["set shop other --split a=50,a=50", 'has the variant "a" twice'],
  ["set shop other --split a:50", "Write it like a=90,b=10."],
  ["set shop other --key ann=a", "split: is required for a new flag"],
  ["set shop other a --split a=100", "must be empty if there is a split"],
  ["set shop fast ture", 'no variant "ture" (Did you mean "true"?)'],
  ["set shop prompt --split manifest=50,b=50", 'no variant "b"'],
  ["set shop prompt --key ann=b", 'keys.ann: the flag has no variant "b"'],
  ["set nobody prompt a", "AGENT_NOT_FOUND"],
  ["remove shop prompt", "only the manifest has it"],
  ["report shop fast", "has no variants to compare"],
  ["report shop other", "FLAG_NOT_FOUND"],
])("refuses flag %s", async (line, expected) => {
  const before = await printed("flag list -o json");
  const { code, stderr } = await caxton(`flag ${line}`);
  expect(code).not.toBe(0);
  expect(stderr).toContain(expected);
  expect(await printed("flag list -o json")).toBe(before);
});

test("fails a turn that reports an outcome without a valid name", async () => {
  expect((await refusal(ask("new", "bad outcome"))).message).toContain('outcome "not a name"');
});

test("limits the flags of an agent, and deletes them with it", async () => {
  await wire.deploy(manifest("probe"), fixtureModule("probe-component"));
  for (let i = 0; i < 20; i++) await printed(`flag set probe f${i} on`);
  expect((await caxton("flag set probe f20 on")).stderr).toContain("may have 20 flags");
  expect(await wire.askText("default/probe/one", "config caxton.variant.f7")).toBe("on");

  await printed("agent delete probe --yes");
  await wire.deploy(manifest("probe"), fixtureModule("probe-component"));
  expect(await wire.askText("default/probe/one", "config caxton.variant.f7")).toBe("none");
});
