/** The files of packages in an agent on a real server: data, metadata, late imports, and errors. */
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { collectPython } from "../../src/compile/languages/python.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { refusal, Wire } from "../support/wire.ts";
import { install, writeFiles } from "./environment.ts";

const AGENT = `
import functools, importlib, importlib.metadata as metadata, importlib.resources as resources, importlib.util
import inspect, os, pathlib, pkgutil
import shop, space.installed, space.own

prompt = pathlib.Path(__file__).with_name("prompt.txt").read_text()
here = pathlib.Path(shop.__file__).parent

@functools.cache
def greeting():
    return pathlib.Path(__file__).with_name("greeting.txt").read_text()

def handle(message, ctx):
    return str(eval(message.text))
`;
const SHOP = `
from importlib import import_module

try:
    from ._speed import kind
except ImportError:
    kind = "slow"

def plugin(name):
    return import_module(name)

def late():
    from . import counter
    counter.count += 1
    return counter.count

def large():
    from . import catalogue
    return len(catalogue.TEXT)

def array():
    import numpy

def broken():
    from . import outdated

def fail():
    try:
        raise KeyError("first " * 2000)
    except KeyError:
        raise ValueError("the end")
`;
const CATALOGUE_BYTES = 1_500_000;
const PACKAGE = {
  "shop/__init__.py": SHOP,
  "shop/_speed.abi3.so": "",
  "shop/counter.py": "count = 0",
  "shop/catalogue.py": `TEXT = "${randomBytes(CATALOGUE_BYTES / 2).toString("hex")}"`,
  "shop/outdated.py": "print 'tea'",
  "shop/extra/__init__.py": "",
  "shop/extra/tables.py": "NAME = 'tables'",
  "shop/data/prices.csv": "thé,3\r\n",
  "shop/data/logo.bin": Uint8Array.of(0, 255),
  "shop/data/empty": "",
  "space/installed.py": "",
  "shop-1.2.dist-info/entry_points.txt": "[shop.plugins]\ntables = shop.extra.tables:NAME\n",
};

const folder = mkdtempSync(join(tmpdir(), "caxton-library-"));
let server: ServerProcess;
let wire: Wire;
let deployed: string;

const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
const run = (code: string, key = "a") => wire.askText(`default/store/${key}`, code);

async function start(): Promise<void> {
  server = await startServerProcess({ directory: join(folder, "data") });
  wire = new Wire(server.endpoint);
}

async function deploy(): Promise<string> {
  const outcome = await caxton("agent", "deploy", join(folder, "store.py"), "--output", "json");
  expect(outcome).toMatchObject({ code: 0 });
  return outcome.stdout;
}

beforeAll(async () => {
  install(folder, "shop", PACKAGE);
  install(folder, "numpy", { "numpy/__init__.py": "" });
  writeFiles(folder, {
    "store.py": AGENT,
    "prompt.txt": "Sell.",
    "greeting.txt": "Hi",
    "space/own.py": "",
  });
  await start();
  deployed = await deploy();
}, 300_000);

afterAll(async () => {
  wire.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

test.each([
  ["prompt", "Sell."],
  ["resources.files('shop').joinpath('data/prices.csv').read_text()", "thé,3\n"],
  ["resources.files('space.own').joinpath('../prompt.txt').read_text()", "Sell."],
  ["pkgutil.get_data('shop', 'data/logo.bin').hex()", "00ff"],
  ["open(os.path.join(here, 'data', 'empty'), 'rb').read()", "b''"],
  ["[(one.name, one.stat().st_size) for one in here.glob('*/*.bin')]", "[('logo.bin', 2)]"],
  ["[*os.walk(here / 'data')]", "[('/shop/data', [], ['empty', 'logo.bin', 'prices.csv'])]"],
  ["(here / 'missing').exists(), here.is_dir()", "(False, True)"],
  ["metadata.version('Shop')", "1.2"],
  ["[one.load() for one in metadata.entry_points(group='shop.plugins')]", "['tables']"],
  ["[one.name for one in pkgutil.iter_modules([str(here / 'extra')])]", "['tables']"],
  ["shop.plugin('shop.extra.' + 'tables').NAME", "tables"],
  ["inspect.getsource(shop.array)", "def array():\n    import numpy\n"],
  [
    "type(__import__('ssl').create_default_context(cafile=here / 'data/empty')).__name__",
    "SSLContext",
  ],
  ["shop.kind, importlib.util.find_spec('numpy')", "('slow', None)"],
])("reads the files of packages: %s", async (code, expected) => {
  expect(await run(code)).toBe(expected);
});

test.each([
  ["shop.array()", /import numpy\nModuleNotFoundError.*\n\(numpy has compiled code.* Use lists/],
  ["shop.broken()", /"shop\/outdated.py", line 1[^]*SyntaxError/],
  ["open(here / 'data/empty', 'w')", /Read-only file system/],
  ["__import__('ssl').SSLContext().load_cert_chain('mine.pem')", /no TLS of its own/],
  ["open(here)", /IsADirectoryError/],
  ["open('/etc/passwd')", /FileNotFoundError.*\n\(An agent has no files, except/],
])("says why it fails: %s", async (code, message) => {
  expect((await refusal(run(code))).detail?.message).toMatch(message);
});

test("keeps a module out of an actor's memory until the actor imports it", async () => {
  const templateBytes = (answer: string) => Number(/memory image, (\d+)/.exec(answer)![1]);
  writeFiles(folder, { "plain.py": AGENT.replace(/^(import shop|prompt|here).*/gm, "") });
  const plain = await caxton("agent", "deploy", join(folder, "plain.py"), "--output", "json");
  expect(templateBytes(deployed) - templateBytes(plain.stdout)).toBeLessThan(CATALOGUE_BYTES / 3);
  expect(await run("shop.large()", "large")).toBe(String(CATALOGUE_BYTES));
});

test("keeps the end of a long traceback on every way", async () => {
  const end = 'raise ValueError("the end")\nValueError: the end';
  const { detail, message } = await refusal(run("shop.fail()"));
  expect(detail?.message).toContain(end);
  expect(message).toContain(end);
  const response = await fetch(`http://127.0.0.1:${server.restPort}/api/v1/messages:ask`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ receiver: "default/store/a", content: "shop.fail()" }),
  });
  expect(await response.text()).toContain("ValueError: the end");
  await caxton("message", "send", "--to", "default/store/sent", "--content", "shop.fail()");
  const letters = () => caxton("dead-letter", "list", "--output", "json");
  await expect
    .poll(async () => (await letters()).stdout)
    .toMatch(/store\/sent[^]*ValueError: the end/);
  await run("__import__('logging').error('failed', exc_info=ValueError('long ' * 3000 + 'last'))");
  await expect
    .poll(async () => (await caxton("agent", "logs", "store")).stdout)
    .toContain("long last");
  writeFiles(folder, { "failing.py": `${AGENT}shop.fail()` });
  expect((await caxton("agent", "deploy", join(folder, "failing.py"))).stderr).toContain(
    "ValueError: the end",
  );
});

test("replays an import in a handler after a crash", async () => {
  expect([await run("shop.late()", "late"), await run("shop.late()", "late")]).toEqual(["1", "2"]);
  await server.kill("SIGKILL");
  wire.close();
  await start();
  expect(await run("shop.late()", "late")).toBe("3");
});

test("makes a new version of changed data, and none of unchanged files", async () => {
  expect(JSON.parse(await deploy())).not.toMatchObject({ changed: true });
  install(folder, "shop", { ...PACKAGE, "shop/data/prices.csv": "tea,4" });
  expect(JSON.parse(await deploy())).toMatchObject({ changed: true });
  expect(await run("(here / 'data/prices.csv').read_text()")).toBe("tea,4");
});

test("refuses an edit of a file whose content a cached function has returned", async () => {
  expect(await run("greeting()")).toBe("Hi");
  writeFiles(folder, { "prompt.txt": "Sell more." });
  await deploy();
  expect(await run("prompt + greeting()")).toBe("Sell more.Hi");
  writeFiles(folder, { "greeting.txt": "Hello" });
  const { stderr } = await caxton("agent", "deploy", join(folder, "store.py"));
  expect(stderr).toContain('dropOnce: ["greeting.cache"]');
});

test("leaves packages in the program for nodes that know no library", () => {
  const files = new Map(Object.entries({ "store.py": AGENT, "shop/__init__.py": SHOP }));
  const collected = collectPython(files, Infinity, ["store.py"]);
  if (collected.kind === "failed") throw new Error(collected.findings[0]!.message);
  expect(collected.library).toBeUndefined();
  expect(Buffer.from(collected.program).toString()).toContain(SHOP);
});
