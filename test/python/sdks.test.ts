/** pydantic, openai, anthropic, httpx and jsonschema in an agent on a real server, against a mock of the models' APIs. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { LONG_TURN_FUEL } from "../../src/actors/partition/turns/turn-batch.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";
import { installedPackages } from "./installed-packages.ts";
import { type Seen, startModelApi } from "./model-api.ts";

const PACKAGES =
  `annotated-types==0.8.0 anthropic==2.25.0 anyio==4.16.0 attrs==26.1.0 docstring_parser==0.18.0
  httpx==0.29.0 httpx2==2.18.2 idna==3.22 jiter==0.21.0 jsonschema==4.26.0 jsonschema-specifications==2025.9.1
  openai==3.76.1 opentelemetry-api==1.46.2 pydantic==2.14.4 pydantic_core==2.50.5 referencing==0.37.0
  rpds-py==2026.9.1 sniffio==1.3.1 typing-inspection==0.4.5 typing_extensions==4.16.0`.split(/\s+/);
const POLL = { timeout: 60_000 };
const DEPLOYMENT_MS = 600_000;

const folder = mkdtempSync(join(tmpdir(), "caxton-sdks-"));
const home = join(folder, "sdks");
const api = await startModelApi();
const source = readFileSync(join(import.meta.dirname, "agents/sdks.py"), "utf8");
let server: ServerProcess;
let wire: Wire;
let asks = 0;

async function start(): Promise<void> {
  const sets = ["egress.allowedAddresses=127.0.0.1", "egress.attemptsMax=2"];
  const env = { CAXTON_SECRET_MODEL: "sk-of-the-node" };
  server = await startServerProcess({ directory: join(folder, "data"), sets, env });
  wire = new Wire(server.endpoint);
}

async function deploy(code: string): Promise<string> {
  writeFileSync(join(home, "agent.py"), code.replace("$URL", api.url));
  const outcome = await runCommand(["agent", "deploy", home], { CAXTON_ENDPOINT: server.endpoint });
  expect(outcome).toMatchObject({ code: 0 });
  return outcome.stderr;
}

async function ask(text: string, key = "a", id = `ask-${asks++}`): Promise<unknown> {
  const content = Buffer.from(text);
  const { reply } = await wire.ask({ id, receiver: `default/sdks/${key}`, content }, 60_000);
  return JSON.parse(Buffer.from(reply!.content).toString());
}

const seen = (prompt: string): Seen[] => api.seen.filter((one) => one.prompt === prompt);
const failure = (error: string, interrupted = false) => ({ error, interrupted });

beforeAll(async () => {
  mkdirSync(join(home, ".venv/lib/python3"), { recursive: true });
  symlinkSync(installedPackages(PACKAGES), join(home, ".venv/lib/python3/site-packages"));
  const [host, idempotent] = [api.url, true];
  const key = "{{secrets.model}}";
  const egress = [
    { host, paths: ["/v1/chat/*"], idempotent, headers: { authorization: `Bearer ${key}` } },
    { host, paths: ["/v1/messages"], idempotent, headers: { "x-api-key": key } },
    { host, paths: "/once/* /echo /login /gzip /long /endless /broken /silent".split(" ") },
  ];
  const spec = JSON.stringify({ reentrant: true, egress });
  writeFileSync(join(home, "agent.yaml"), manifest("sdks", spec));
  await start();
  await deploy(source);
}, DEPLOYMENT_MS);

afterAll(async () => {
  api.close();
  wire.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

describe.each([
  ["gpt", "authorization", "Bearer sk-of-the-node"],
  ["claude", "x-api-key", "sk-of-the-node"],
])("the client for %s", (client, header, key) => {
  test("needs no key of its own", async () => {
    expect(await ask(`${client} hello ${client}`)).toEqual([`You said: hello ${client}`]);
    expect(seen(`hello ${client}`)).toMatchObject([{ headers: { [header]: key } }]);
  });

  test("streams words and calls of tools", async () => {
    expect(await ask(`stream ${client}`)).toEqual(["You ", "said: ", client]);
    expect(await ask(`${client}_tool tea`)).toEqual(["You said: tea costs 3"]);
  });

  test("raises its own exceptions", async () => {
    expect(await ask(`${client} unknown`)).toEqual(failure("NotFoundError"));
  });
});

test("the first calls of a new actor need less fuel than a long turn", async () => {
  const fuel = async (): Promise<number> => {
    const text = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
    return Number(/^caxton_agent_turn_fuel_sum\{agent="default\/sdks"\} (\S+)/m.exec(text)?.[1]);
  };
  for (const client of ["gpt", "claude"]) {
    const before = await fuel();
    await ask(`${client} first`, `new-${client}`);
    await expect.poll(fuel, POLL).toBeGreaterThan(before);
    expect((await fuel()) - before).toBeLessThan(LONG_TURN_FUEL);
  }
});

test("an SDK makes its own retry when the node has given up a call whose rule is idempotent", async () => {
  expect(await ask("gpt cut")).toEqual(["You said: cut"]);
});

test("a refusal of the node is named at the end of the SDK's exception", async () => {
  await expect(ask("denied a", "denied")).rejects.toThrow("EGRESS_DENIED: No rule allows POST");
});

test.each(["httpx", "openai", "anthropic"])(
  "the sync client of %s says what to use",
  async (name) => {
    expect(await ask(`blocking ${name}`)).toEqual([expect.stringContaining("use the async one")]);
  },
);

test("pydantic and jsonschema validate, and models and dataclasses become JSON", async () => {
  expect(await ask('validate {"item": "a b"}')).toEqual(["pattern", "string_pattern_mismatch"]);
  const basket = { day: "2030-01-02", wishes: { today: [{ item: "tea" }] } };
  expect(await ask('validate {"item": "tea"}')).toEqual([basket, basket]);
});

describe("httpx", () => {
  test("follows redirects with their cookies, and reads long and compressed bodies", async () => {
    expect(await ask("get /login")).toMatchObject({ history: [302], reason: "OK" });
    expect(api.seen.at(-1)!.headers.cookie).toBe("a=1; b=2");
    expect(await ask("get /gzip")).toMatchObject({ start: "tea" });
    expect(await ask("get /long")).toMatchObject({ length: 1_500_000 });
  });

  test("uploads streams and files", async () => {
    const form = { "content-type": expect.stringContaining("multipart/form-data") as string };
    expect(await ask("upload")).toMatchObject([{ bytes: 600_000 }, { headers: form }]);
  });

  test("raises its own exceptions", async () => {
    expect(await ask("get /forbidden")).toEqual(failure("ConnectError"));
    expect(await ask("get ftp://example.org/")).toEqual(failure("UnsupportedProtocol"));
    expect(await ask("impatient /silent?slow")).toEqual(failure("ReadTimeout"));
    expect(await ask("impatient /endless?slow")).toEqual(failure("ReadTimeout"));
    expect(await ask("post /broken")).toEqual(failure("ReadError", true));
    expect(await ask("grouped /broken")).toEqual([true]);
    expect(await ask("grouped /forbidden")).toEqual([false]);
    expect(await ask("blocking proxy")).toEqual([expect.stringContaining("egress.proxy")]);
  });

  test("closes the connections of responses that nobody waits for", async () => {
    expect(await ask("leave")).toEqual([true, 3]);
    const left = ["unread", "cancelled", "slow"].flatMap(seen);
    expect(left.length).toBeGreaterThanOrEqual(2);
    await expect.poll(() => left.filter(({ response }) => !response.closed), POLL).toEqual([]);
  });

  test("gives each handler that shares a client its own response", async () => {
    const [one, two] = [ask("write one"), ask("write two")];
    await expect.poll(() => [...seen("one"), ...seen("two")], POLL).toHaveLength(2);
    seen("two")[0]!.response.end("to two");
    expect(await two).toEqual(["first", "to two"]);
    seen("one")[0]!.response.end("to one");
    expect(await one).toEqual(["first", "to one"]);
  });
});

describe("after kill -9", () => {
  const calls = ["gpt", "claude", "gpt_once", "claude_once", "stream", "stream"].map(
    (name, at) => `${name} hold ${["a", "b", "c", "d", "gpt", "claude"][at]}`,
  );
  const answer = (text: string): Promise<unknown> => ask(text, "a", text.replaceAll(" ", "-"));

  beforeAll(async () => {
    const lost = Promise.allSettled(calls.map(answer));
    const { state } = wire;
    await vi.waitFor(async () => {
      expect(api.seen.filter(({ prompt }) => prompt.startsWith("hold"))).toHaveLength(calls.length);
      // The agent has read the first word of each stream.
      for (const key of ["hold gpt", "hold claude"]) {
        const request = { address: "default/sdks/a", key };
        expect((await wire.call(state.getState.bind(state), request)).entry).toBeDefined();
      }
    }, POLL);
    await server.kill("SIGKILL");
    await lost;
    wire.close();
    await start();
  }, 120_000);

  test.each(calls.slice(0, 2))("a call is sent again with the same key: %s", async (call) => {
    const prompt = call.replace(/^\S+ /, "");
    expect(await answer(call)).toEqual([`You said: ${prompt}`]);
    const [first, ...others] = seen(prompt).map(({ headers }) => headers["idempotency-key"]);
    expect(others).toEqual([first]);
  });

  test("the SDKs do not repeat a call whose rule is not idempotent", async () => {
    for (const call of calls.slice(2, 4)) {
      expect(await answer(call)).toEqual(failure("APIConnectionError", true));
      expect(seen(call.replace(/^\S+ /, ""))).toHaveLength(1);
    }
  });

  test.each(["gpt", "claude"])("is_interrupted recognises the cut stream of %s", async (name) => {
    const words = ["You ", "(again)", "You ", "said: ", "hold ", name];
    expect(await answer(`stream hold ${name}`)).toEqual(words);
  });
});

test(
  "clients and their responses survive a deployment of changed code",
  async () => {
    await ask("keep tea", "kept");
    const changed = source.replace("# NEW FIELD", "count: int = 1").replace('"first"', '"second"');
    expect(await deploy(changed)).not.toContain("warning");
    expect(await ask("kept milk", "kept")).toEqual([
      ...[{ item: "tea", count: 1 }, "You said: tea", "GET"],
      ...["You said: milk", "a=1; b=2", "second"],
    ]);
  },
  DEPLOYMENT_MS,
);
