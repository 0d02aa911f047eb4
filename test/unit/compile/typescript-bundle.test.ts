import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { BUNDLE_MARK, bundleAgent, RUNTIME_VARIABLE } from "../../../src/base/bundling/bundling.ts";
import { compileTypeScript } from "../../../src/compile/languages/typescript.ts";

const HANDLER = "export const onMessage = () => 1;\n";

const bundle = (files: Record<string, string>) =>
  compileTypeScript(new Map(Object.entries(files)), 10_000_000);

async function textOf(files: Record<string, string>): Promise<string> {
  const result = await bundle(files);
  if (result.kind === "failed") throw new Error(JSON.stringify(result.findings));
  return Buffer.from(result.program).toString();
}

async function findingsOf(files: Record<string, string>): Promise<string> {
  const result = await bundle(files);
  return result.kind === "failed" ? JSON.stringify(result.findings) : "none";
}

test("a link on the way to the folder changes neither the program nor its source map", async () => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-linked-"));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  const direct = await bundle({ "index.ts": HANDLER });
  symlinkSync(tmpdir(), join(folder, "link"));
  writeFileSync(join(folder, "index.ts"), HANDLER);
  const linked = join(folder, "link", basename(folder));
  expect(await bundleAgent(linked, "index.ts")).toEqual(await bundleAgent(folder, "index.ts"));
  vi.stubEnv("TMPDIR", join(folder, "link"));
  expect(await bundle({ "index.ts": HANDLER })).toEqual(direct);
});

describe("files of the server", () => {
  /** Beside the folder that sources are written to, as a file of the server may be. */
  const folder = mkdtempSync(join(tmpdir(), "caxton-private-"));
  const name = basename(folder);
  const secret = (extension: string): string => `${folder}/secret.${extension}`;
  const near = `../${name}/secret`;
  const extensions = ["js", "json", "txt", "css", "map"];

  beforeAll(() => mkdirSync(folder, { recursive: true }));
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  const attempts: Record<string, Record<string, string>> = {
    "a source map beside": { "index.ts": `${HANDLER}//# sourceMappingURL=${near}.map` },
    "an absolute source map": { "index.ts": `${HANDLER}//# sourceMappingURL=${secret("map")}` },
    "a source map by URL": { "index.ts": `${HANDLER}//# sourceMappingURL=file://${secret("map")}` },
    "a source map, old style, before others": {
      "index.ts": `${HANDLER}//@ sourceMappingURL=${near}.map\n//# sourceURL=${near}.js\n/**/`,
    },
    "a source map in a package": {
      "index.ts": `import "x"; ${HANDLER}`,
      "node_modules/x/index.js": `a();/*# sourceMappingURL=${near}.map */`,
    },
    "an import": { "index.ts": `import x from "${near}.js"; ${HANDLER}` },
    "an import without extension": { "index.ts": `import x from "${near}"; ${HANDLER}` },
    "an absolute import": { "index.ts": `import x from "${secret("json")}"; ${HANDLER}` },
    "an import by URL": { "index.ts": `import x from "file://${secret("json")}"; ${HANDLER}` },
    "an import as text": {
      "index.ts": `import x from "${near}.txt" with {type: "text"}; ${HANDLER}`,
    },
    "an import behind a package's name": {
      "index.ts": `import x from "x/../../${near}.js"; ${HANDLER}`,
      "node_modules/x/index.js": "",
    },
    "a guarded require": { "index.js": `try { require("${near}.js") } catch {} ${HANDLER}` },
    "a data URL with a source map": {
      "index.ts": `import "data:text/javascript,a()//# sourceMappingURL=file://${secret("map")}"; ${HANDLER}`,
    },
    "a computed require": { "index.js": `${HANDLER} require("../${name}/" + x + ".js")` },
    "a computed import": { "index.ts": `${HANDLER} import(\`../${name}/\${x}\`)` },
    "a computed import into folders below": {
      "index.ts": `${HANDLER} import(\`../${name.slice(0, -1)}\${x}/secret.js\`)`,
    },
    "a style sheet": {
      "index.ts": `import "./a.css"; ${HANDLER}`,
      "a.css": `@import "${near}.css"; a { background: url(${secret("txt")}) }`,
    },
    "a package's main file": {
      "index.ts": `import "x"; ${HANDLER}`,
      "node_modules/x/package.json": JSON.stringify({ main: `../../${near}.js` }),
      "node_modules/x/index.js": "",
    },
    "a package's file for browsers": {
      "index.ts": `import "x"; ${HANDLER}`,
      "node_modules/x/package.json": JSON.stringify({
        browser: { "./index.js": `../../${near}.js` },
      }),
      "node_modules/x/index.js": "",
    },
    "a package's exports": {
      "index.ts": `import "x"; ${HANDLER}`,
      "node_modules/x/package.json": JSON.stringify({ exports: `./../../${near}.js` }),
    },
    "a package's imports": {
      "index.ts": `import "#a"; ${HANDLER}`,
      "package.json": JSON.stringify({ imports: { "#a": `./${near}.js` } }),
    },
    "a configuration that extends another": {
      "index.ts": HANDLER,
      "tsconfig.json": JSON.stringify({ extends: `${near}.json` }),
    },
    "a configuration with paths": {
      "index.ts": `import "a"; ${HANDLER}`,
      "tsconfig.json": JSON.stringify({ compilerOptions: { paths: { a: [`${near}.js`] } } }),
    },
    "a package for JSX": {
      "index.tsx": `/** @jsx a @jsxImportSource ${near} */ ${HANDLER}`,
      "index.ts": 'import "./index.tsx"',
    },
  };

  test.each(Object.entries(attempts))(
    "%s: it makes no difference whether there is one",
    async (_, files) => {
      const without = await bundle(files);
      for (const extension of extensions) writeFileSync(secret(extension), "s3cr3t_token");
      const there = await bundle(files);
      for (const extension of extensions) rmSync(secret(extension));
      expect(there).toEqual(without);
      expect(JSON.stringify(there)).not.toContain("s3cr3t");
    },
  );
});

describe("names of files", () => {
  test.each([
    [
      "a file and a folder",
      { "index.ts": HANDLER, a: "", "a/b": "" },
      "name of a file and of a folder",
    ],
    ["a long one", { "index.ts": HANDLER, ["x".repeat(300)]: "" }, "not the path of a source file"],
    [
      "one that leads out",
      { "index.ts": HANDLER, "a/../../b": "" },
      "not the path of a source file",
    ],
    ["an absolute one", { "index.ts": HANDLER, "/tmp/b": "" }, "not the path of a source file"],
  ])("%s", async (_, files, message) => {
    expect(await findingsOf(files)).toContain(message);
  });
});

test("a finished bundle is not bundled again, and needs no valid source map", async () => {
  const map = Buffer.from('{"sources": 5}').toString("base64");
  const code = `${BUNDLE_MARK}/* a comment */ ${RUNTIME_VARIABLE}.serve({ onMessage() {} })`;
  const comment = `\n//# sourceMappingURL=data:application/json;base64,${map}`;
  const text = await textOf({ "index.js": code + comment });
  expect(text.startsWith(`var ${RUNTIME_VARIABLE} = `)).toBe(true);
  expect(text.endsWith(`${code}\n`)).toBe(true);
});

describe("packages", () => {
  test("a module of Node.js that needs JavaScript alone is there, for import and require", async () => {
    const text = await textOf({
      "index.ts": `import "./old.cjs"; import { join } from "node:path"; export const onMessage = () => join("a");`,
      "old.cjs": `const Emitter = require("events"); module.exports = class extends Emitter {};`,
    });
    expect(text).toContain("EventEmitter");
  });

  test("a module of Node.js that a package turns off for browsers is empty", async () => {
    const text = await textOf({
      "index.ts": `import "x"; ${HANDLER}`,
      "node_modules/x/package.json": '{"browser": {"crypto": false}}',
      "node_modules/x/index.js": 'module.exports = require("crypto").randomBytes;',
    });
    expect(text).toContain("randomBytes");
  });

  test("a module of Node.js that agents lack is refused in the agent, and throws in a package", async () => {
    const x = {
      "node_modules/x/index.js": `import { readFile } from "node:fs/promises"; import { createSign } from "crypto"; import { createHook } from "async_hooks"; export const a = () => [readFile("x"), createSign("y"), createHook({})];`,
    };
    const text = await textOf({ "index.ts": `import { a } from "x"; a(); ${HANDLER}`, ...x });
    expect(text).toContain("keep data in variables");
    expect(text).toContain("pass values as arguments");
    const own = (text: string) =>
      findingsOf({ "index.ts": `${text}; import { a } from "x"; a(); ${HANDLER}`, ...x });
    const fs = await own('import "fs"');
    expect(fs).toContain('fs\\" is part of Node.js');
    expect(fs).toContain("Keep data in variables");
    expect(fs).not.toContain("node_modules");
    const createSign = await own('import { createSign } from "node:crypto"; createSign("z")');
    expect(createSign).toContain('createSign\\" of \\"crypto\\" is part of Node.js');
  });

  test("a package that catches a missing module of Node.js uses its replacement", async () => {
    const text = await textOf({
      "index.ts": `import "x"; ${HANDLER}`,
      "node_modules/x/index.js": `let fs; try { fs = require("fs"); } catch { fs = "replacement"; } console.log(fs);`,
    });
    expect(text).not.toContain("keep data in variables");
  });

  test("a variant for browsers that needs a document is not used", async () => {
    const text = await textOf({
      "index.ts": `import "x"; import "y"; ${HANDLER}`,
      "node_modules/x/package.json":
        '{"browser": {"./index.js": "./index.browser.js", "parser": false}}',
      "node_modules/x/index.js": 'import { parse } from "parser"; parse("anywhere");',
      "node_modules/x/index.browser.js": 'new DOMParser().parse("page");',
      "node_modules/parser/index.js": 'export const parse = (text) => console.log("parsed", text);',
      "node_modules/y/package.json": '{"exports": {"worker": "./a.js", "browser": "./b.js"}}',
      "node_modules/y/a.js": 'console.log("worker");',
      "node_modules/y/b.js": "document.createElement();",
    });
    for (const part of ["anywhere", "parsed", '"worker"']) expect(text).toContain(part);
    for (const part of ["DOMParser", "createElement"]) expect(text).not.toContain(part);
  });

  test("what a missing import is says the bundler", async () => {
    const x = {
      "node_modules/x/package.json": '{"exports": {"./a": "./a.js"}}',
      "node_modules/x/a.js": "export const b = 1",
    };
    const source = (text: string) => findingsOf({ "index.ts": `${text}; ${HANDLER}`, ...x });
    expect(await source('import { c } from "x/a"; c()')).toContain(
      'No matching export in \\"node_modules/x/a.js\\"',
    );
    expect(await source('import "x/b"')).toContain("is not exported by package");
    expect(await source('import "@y/z/a"')).toContain("npm install @y/z)");
    expect(await source('import "node:fs"')).toContain("is part of Node.js");
    for (const name of ["pg", "mysql2/promise", "puppeteer", "node:net", "node:child_process"])
      expect(await source(`import "${name}"`)).toContain("ctx.task (docs/agents/tasks.md)");
  });
});

test.for([
  ["push(1)", true],
  ["sort()", true],
  ["reverse()", true],
  ["fill(0)", true],
  ["toSorted()", false],
] as const)(
  "a closure that calls %s reports a write to its variable: %s",
  async ([call, isWrite]) => {
    const closure = `const next = (() => { const list = [2, 1]; return () => list.${call}; })();`;
    const text = await textOf({ "index.ts": `${closure} export const onMessage = () => next();` });
    expect(text.includes(".changeHidden(0)")).toBe(isWrite);
  },
);
