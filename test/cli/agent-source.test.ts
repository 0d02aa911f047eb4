import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { readAgent } from "../../cli/agent-source.ts";
import { UsageError } from "../../cli/usage-error.ts";

const root = mkdtempSync(join(tmpdir(), "caxton-source-"));
afterAll(() => rmSync(root, { recursive: true }));

let folders = 0;

function folder(files: Record<string, string>): string {
  const path = join(root, String(folders++));
  mkdirSync(path);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), text);
  }
  return path;
}

async function bundled(path: string): Promise<string> {
  const { source } = await readAgent(path, {});
  if (source.$case !== "bundle") throw new Error("not a bundle");
  expect(source.value.language).toBe("typescript");
  return source.value.files["index.js"]!;
}

const MANIFEST = "apiVersion: caxton/v1\nkind: Agent\nmetadata:\n  name: given # why\n";

describe("a file", () => {
  test("a module is sent with a manifest named after it", async () => {
    const path = join(folder({ "My Zähler!.wasm": "\0asm" }), "My Zähler!.wasm");
    const { manifest, source } = await readAgent(path, {});
    expect(source).toEqual({ $case: "module", value: Buffer.from("\0asm") });
    expect(parse(manifest)).toEqual({
      apiVersion: "caxton/v1",
      kind: "Agent",
      metadata: { name: "my-zahler" },
    });
  });

  test("an AssemblyScript source is sent unchanged", async () => {
    const path = join(folder({ "echo.ts": "export {}", "other.ts": "" }), "echo.ts");
    expect((await readAgent(path, { lang: "as" })).source).toEqual({
      $case: "bundle",
      value: { language: "assemblyscript", files: { "echo.ts": "export {}" } },
    });
  });

  test("a TypeScript source is bundled with its imports", async () => {
    const path = join(
      folder({ "hi.ts": 'export * from "./b.ts"', "b.ts": "export const b = 7" }),
      "hi.ts",
    );
    expect(await bundled(path)).toContain("b = 7");
  });

  test("a Python source is sent with the files that it imports", async () => {
    const path = folder({
      "shop.py":
        "import json, goods.names as names\nfrom goods import (\n  tea,\n)\ndef handle(m, c): pass",
      "goods/names.py": "try: from . import fast\nexcept ImportError: pass\nfrom .. import shop",
      "goods/tea.py": "",
      "goods/fast.cpython-313-x86_64-linux-gnu.so": "\0elf",
      "goods/other.py": "",
      ".venv/lib/python3.13/site-packages/dates/__init__.py": "",
      "unused.py": "import dates",
      "main.py": 'import importlib\nimportlib.import_module("dates")',
    });
    const read = async (file: string) => {
      const { source } = await readAgent(join(path, file), {});
      if (source.$case !== "bundle") throw new Error("not a bundle");
      expect(source.value.language).toBe("python");
      return Object.keys(source.value.files).sort();
    };
    const files = ["goods/fast.so", "goods/names.py", "goods/tea.py", "shop.py"];
    expect(await read("shop.py")).toEqual(files);
    expect(await read("main.py")).toEqual(["dates/__init__.py", "main.py"]);
  });

  test("a Python source finds packages as Python does", async () => {
    const root = folder({
      "agents/shop/shop.py":
        "try: import dates\nexcept ImportError: pass\nimport json; import yaml, \\\n  shared\ndef handle(m, c): pass",
      "agents/shop/yaml/notes.txt": "no package",
      "libraries/shared/__init__.py": "",
      "venv/lib/python3.13/site-packages/dates.py": "",
      "venv/lib/python3.13/site-packages/yaml/__init__.py": "",
      "venv/lib/python3.13/site-packages/shared.pth": "../../../../libraries\n",
    });
    const { source } = await readAgent(join(root, "agents/shop/shop.py"), {});
    const files = source.$case === "bundle" ? Object.keys(source.value.files) : [];
    expect(files.sort()).toEqual(["dates.py", "shared/__init__.py", "shop.py", "yaml/__init__.py"]);
  });

  test("a Python source is sent with modules whose names it computes, but without hidden ones", async () => {
    const packages = ".venv/lib/python3.13/site-packages";
    const root = folder({
      "shop.py": "import argparse, prices\ndef handle(m, c): pass",
      // Python takes the one of its standard library.
      [`${packages}/argparse.py`]: "",
      [`${packages}/prices/__init__.py`]:
        "import_module('prices.kinds.' + kind)\nimport_module(f'prices.more.{kind}')",
      [`${packages}/prices/kinds/__init__.py`]: "",
      [`${packages}/prices/kinds/tea/__init__.py`]: "",
      [`${packages}/prices/more/__init__.py`]: "",
      [`${packages}/prices/more/milk.py`]: "",
    });
    const { source } = await readAgent(join(root, "shop.py"), {});
    const files = source.$case === "bundle" ? Object.keys(source.value.files) : [];
    expect(files.sort()).toEqual([
      "prices/__init__.py",
      "prices/kinds/__init__.py",
      "prices/kinds/tea/__init__.py",
      "prices/more/__init__.py",
      "prices/more/milk.py",
      "shop.py",
    ]);
  });

  test("--name and --namespace override the manifest", async () => {
    const path = join(folder({ "a.wasm": "" }), "a.wasm");
    const { manifest } = await readAgent(path, { name: "b", namespace: "c" });
    expect(parse(manifest).metadata).toEqual({ name: "b", namespace: "c" });
  });

  test("--name keeps the digits of the manifest's numbers", async () => {
    const path = folder({ "a.wasm": "", "agent.yaml": "spec: {id: 1234567890123456789}" });
    const options = { name: "b", manifest: join(path, "agent.yaml") };
    const { manifest } = await readAgent(join(path, "a.wasm"), options);
    expect(manifest).toContain("1234567890123456789");
  });

  test("--manifest is sent unchanged, with comments and mistakes", async () => {
    const path = folder({ "a.wasm": "", "m.yaml": MANIFEST, "broken.yaml": "a: [" });
    const read = (file: string) => readAgent(join(path, "a.wasm"), { manifest: join(path, file) });
    expect((await read("m.yaml")).manifest).toBe(MANIFEST);
    expect((await read("broken.yaml")).manifest).toBe("a: [");
  });
});

describe("a folder", () => {
  test("the manifest may be agent.yml", async () => {
    const path = folder({ "agent.yml": MANIFEST, "any.wasm": "" });
    expect((await readAgent(path, {})).manifest).toBe(MANIFEST);
  });

  test("a module is sent with agent.yaml", async () => {
    const path = folder({ "agent.yaml": MANIFEST, "build.wasm": "\0asm", "notes.txt": "" });
    const { manifest, source } = await readAgent(path, {});
    expect(manifest).toBe(MANIFEST);
    expect(source.$case).toBe("module");
  });

  test("AssemblyScript sources are sent with agent.yaml, also from subfolders", async () => {
    const path = folder({
      "agent.yaml": MANIFEST,
      "assembly/index.ts": "1",
      "assembly/lib/sum.ts": "2",
      "assembly/tsconfig.json": "{}",
    });
    expect((await readAgent(path, {})).source).toEqual({
      $case: "bundle",
      value: { language: "assemblyscript", files: { "index.ts": "1", "lib/sum.ts": "2" } },
    });
  });

  test("a TypeScript agent is bundled with imports from anywhere", async () => {
    const path = folder({
      "node_modules/up/package.json": '{"main": "lib.js", "browser": {"./node.js": "./part.js"}}',
      "node_modules/up/lib.js": 'exports.a = require("./node");',
      "node_modules/up/node.js": 'exports.a = require("fs")',
      "node_modules/up/part.js": "exports.a = 'of up'",
      "packages/contract/package.json": '{"name": "@mono/contract", "exports": "./src/index.ts"}',
      "packages/contract/src/index.ts": "export const price: number = 42",
      "agent/agent.yaml": MANIFEST,
      "agent/src/index.ts": `import "../lib/own"; import { a } from "up"; import { price } from "@mono/contract";
        import { next } from "../../beside"; import { address } from "caxton"; address(a, price, next); export const onMessage = 1`,
      "agent/lib/own.ts": "globalThis.own = true",
      "beside.ts": "export const next = 'door'",
    });
    mkdirSync(join(path, "node_modules/@mono"));
    symlinkSync("../../packages/contract", join(path, "node_modules/@mono/contract"));
    const text = await bundled(join(path, "agent"));
    for (const part of ["of up", "price = 42", "own = true", 'next = "door"', "__caxton"]) {
      expect(text).toContain(part);
    }
    expect(text).not.toContain('"fs"');
  });

  test("every reason is listed if a TypeScript agent can't be bundled", async () => {
    const path = folder({
      "agent.yaml": MANIFEST,
      "index.js": 'import "fs"; import "./own.js"; import { c } from "x"; c()',
      "own.js": "let a = ;",
      "node_modules/x/index.js": "export const b = 1",
    });
    const findings = [
      expect.objectContaining({ at: "own.js:1:9" }),
      expect.objectContaining({
        at: "index.js:1:8",
        message: expect.stringContaining("Node.js") as string,
      }),
    ];
    await expect(readAgent(path, {})).rejects.toMatchObject({
      code: "COMPILE_FAILED",
      findings: expect.arrayContaining(findings) as unknown,
    });
  });

  test.each([
    ["nothing to deploy", { "agent.yaml": MANIFEST }, "has nothing to deploy"],
    ["two modules", { "agent.yaml": MANIFEST, "a.wasm": "", "b.wasm": "" }, "a.wasm, b.wasm"],
    [
      "a module and sources",
      { "agent.yaml": MANIFEST, "a.wasm": "", "assembly/index.ts": "" },
      "both a.wasm and sources in assembly/",
    ],
    ["no manifest", { "a.wasm": "" }, "has no agent.yaml"],
  ])("%s is refused", async (_, files, expected) => {
    const path = folder(files);
    const read = readAgent(path, {});
    await expect(read).rejects.toThrow(UsageError);
    await expect(read).rejects.toThrow(expected);
  });
});

test.each([
  ["agent.c", "neither a .wasm module nor a .ts, .js or .py source"],
  ["absent.wasm", "ENOENT"],
])("%s is refused", async (name, expected) => {
  const path = join(folder({ "agent.c": "" }), name);
  await expect(readAgent(path, {})).rejects.toThrow(expected);
});

test.each(["agent.ts", "agent.py", "agent.yaml"])(
  "%s in another encoding is refused",
  async (name) => {
    const path = folder({ "a.wasm": "" });
    writeFileSync(join(path, name), 'onMessage = handle = () => "Grüße"', "latin1");
    const read = name === "agent.yaml" ? readAgent(path, {}) : readAgent(join(path, name), {});
    await expect(read).rejects.toThrow(`${name} is not UTF-8`);
  },
);
