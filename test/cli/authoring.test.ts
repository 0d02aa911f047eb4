/** `caxton agent init` and `caxton agent deploy --watch`. */
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";

const BIN = join(import.meta.dirname, "../../node_modules/.bin");
const folder = mkdtempSync(join(tmpdir(), "caxton-author-"));
const startedIn = process.cwd();
let server: ServerProcess;

beforeAll(async () => {
  server = await startServerProcess();
  process.chdir(folder);
});
afterAll(async () => {
  await server.dispose();
  process.chdir(startedIn);
  rmSync(folder, { recursive: true });
});

describe("init", () => {
  test("creates a TypeScript folder that type-checks, and never overwrites one", async () => {
    const { stdout, code } = await runCommand(["agent", "init", "hello"]);
    expect(code).toBe(EXIT.ok);
    expect(stdout).toMatch(/^Created hello in TypeScript[^]*caxton agent deploy/);
    expect(readdirSync(join(folder, "hello")).sort()).toEqual([
      "AGENTS.md",
      "agent.yaml",
      "caxton-globals.d.ts",
      "caxton-test.d.ts",
      "caxton.d.ts",
      "index.test.ts",
      "index.ts",
      "tsconfig.json",
    ]);
    expect(readFileSync(join(folder, "hello/agent.yaml"), "utf8")).toContain("name: hello\n");
    const types = spawnSync(join(BIN, "tsc"), ["-p", join(folder, "hello")], { encoding: "utf8" });
    expect(types).toMatchObject({ stdout: "", status: 0 });

    writeFileSync(join(folder, "hello/index.ts"), "mine");
    const again = await runCommand(["agent", "init", "hello", "--lang", "c"]);
    expect(again).toMatchObject({ stdout: "", code: EXIT.usage });
    expect(again.stderr).toContain("hello exists already");
    expect(readFileSync(join(folder, "hello/index.ts"), "utf8")).toBe("mine");
  });

  test.each([
    ["c", ["agent.c", "agent.yaml", "build.sh", "caxton-http.h", "caxton.h"]],
    ["go", ["agent.go", "agent.yaml", "build.sh", "caxton.go", "go.mod", "http.go"]],
    ["python", ["agent.py", "agent.yaml", "caxton.pyi"]],
    ["rust", ["Cargo.toml", "agent.yaml", "build.sh", "src"]],
  ])("creates a folder in %s with the kit", async (language, files) => {
    const name = `hello-${language}`;
    expect(await runCommand(["agent", "init", name, "--lang", language])).toMatchObject({
      code: EXIT.ok,
    });
    expect(readdirSync(join(folder, name)).sort()).toEqual(["AGENTS.md", ...files]);
  });

  test.each([["123"], ["true", "--template", "chat"]])(
    "keeps the name %s a text in the manifest",
    async (name, ...options) => {
      await runCommand(["agent", "init", name, ...options]);
      expect(readFileSync(join(folder, name, "agent.yaml"), "utf8")).toContain(
        `  name: "${name}"\n`,
      );
    },
  );

  test("gives a Rust package a name that Cargo accepts", async () => {
    await runCommand(["agent", "init", "1st", "--lang", "rust"]);
    expect(readFileSync(join(folder, "1st/Cargo.toml"), "utf8")).toMatch(/^name = "[a-z][\w-]*"$/m);
  });

  test("writes a guide for coding assistants, whose links lead to the installed manual", async () => {
    await runCommand(["agent", "init", "guided", "--template", "chat"]);
    const guide = readFileSync(join(folder, "guided/AGENTS.md"), "utf8");
    expect(guide).toContain("caxton agent logs guided");
    const manual = /manual is in `(.+?)`/.exec(guide)![1]!;
    const pages = [...guide.matchAll(/\]\((.+?)\)/g)].map(([, page]) => page!);
    expect(pages).toEqual(
      expect.arrayContaining(["agents/upgrades.md", "clients/rest.md", "reference/manifest.md"]),
    );
    expect(pages.filter((page) => !existsSync(join(manual, page)))).toEqual([]);
  });

  test.each(["Hello", "../hello", ""])("refuses the name %o", async (name) => {
    expect(await runCommand(["agent", "init", name])).toMatchObject({
      ...{ stdout: "", code: EXIT.usage },
    });
  });
});

/** Resolves when the process prints the text, after the texts of earlier calls. */
function printed(child: ChildProcessWithoutNullStreams) {
  let unread = "";
  let look = (): void => undefined;
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      unread += chunk.toString();
      look();
    });
  }
  return (text: string) =>
    new Promise<void>((resolve) => {
      look = () => {
        const at = unread.indexOf(text);
        if (at < 0) return;
        unread = unread.slice(at + text.length);
        look = () => undefined;
        resolve();
      };
      look();
    });
}

test("--watch deploys every change, and continues after a refused one", async () => {
  const env = { CAXTON_ENDPOINT: server.endpoint };
  expect((await runCommand(["agent", "init", "seen"])).code).toBe(EXIT.ok);
  const source = join(folder, "seen/index.ts");
  const first = readFileSync(source, "utf8");
  const child = spawn(LAUNCHER, ["agent", "deploy", "seen", "--watch"], {
    env: { ...process.env, ...env },
  });
  try {
    const shown = printed(child);
    await shown("default/seen is deployed");
    await shown("watching seen");
    writeFileSync(source, first.replace("greeted++", "greeted+"));
    await shown("index.ts:7:");
    await shown("COMPILE_FAILED");
    await shown("watching seen");
    writeFileSync(source, first.replace("Hello", "Good day"));
    await shown("default/seen is deployed");
    await shown("watching seen");
    const ask = ["message", "ask", "--to", "default/seen/door", "--content", "Ada"];
    expect((await runCommand(ask, env)).stdout).toBe("Good day Ada, you are number 1.");
    writeFileSync(source, first.replaceAll("greeted", "count"));
    await shown("rename: { greeted: count }");
    await shown("MEMORY_STATE_WOULD_BE_LOST");
    await shown("add --reset-memory");
    expect((await runCommand(ask, env)).stdout).toBe("Good day Ada, you are number 2.");
  } finally {
    child.kill();
  }
});

test("--watch follows imports and a manifest outside the folder, also from a broken start", async () => {
  const write = (file: string, text: string) => {
    mkdirSync(dirname(join(folder, "mono", file)), { recursive: true });
    writeFileSync(join(folder, "mono", file), text);
  };
  write(
    "app/index.ts",
    'import { word } from "../api/all.ts"; export const onMessage = () => word;',
  );
  write("api/all.ts", 'export * from "../words/one.ts";');
  write("words/one.ts", "export const word = ;");
  write("words/two.ts", 'export const word = "two";');
  write("manifests/app.yaml", manifest("app"));
  const env = { CAXTON_ENDPOINT: server.endpoint };
  const args = ["agent", "deploy", "mono/app", "--manifest", "mono/manifests/app.yaml", "--watch"];
  const child = spawn(LAUNCHER, args, { env: { ...process.env, ...env } });
  try {
    const shown = printed(child);
    await shown("deploys again after the next change");
    for (const [file, text, agent, word] of [
      ["words/one.ts", 'export const word = "one";', "app", "one"],
      ["api/all.ts", 'export * from "../words/two.ts";', "app", "two"],
      ["manifests/app.yaml", manifest("renamed"), "renamed", "two"],
    ] as const) {
      write(file, text);
      await shown(`default/${agent} is deployed`);
      const ask = ["message", "ask", "--to", `default/${agent}/a`, "--content", ""];
      expect((await runCommand(ask, env)).stdout).toBe(word);
    }
    // As a build does with its output.
    rmSync(join(folder, "mono/words"), { recursive: true });
    await shown("deploys again after the next change");
    write("words/two.ts", 'export const word = "three";');
    await shown("default/renamed is deployed");
    write("words/two.ts", 'export * from "../app/.generated/word.ts";');
    await shown("Could not resolve");
    write("app/.generated/word.ts", "export const misspelt = 1;");
    await shown("No matching export");
    write("app/.generated/word.ts", 'export const word = "four";');
    await shown("default/renamed is deployed");
    write("app/.generated/word.ts", 'export const word = "five";');
    await shown("default/renamed is deployed");
  } finally {
    child.kill();
  }
});

test("--watch follows the editable installs of an agent in Python", async () => {
  const packages = join(folder, "editable/app/.venv/lib/python3.13/site-packages");
  const shared = join(folder, "editable/shared");
  for (const path of [packages, shared]) mkdirSync(path, { recursive: true });
  writeFileSync(join(folder, "editable/app/.venv/pyvenv.cfg"), "");
  writeFileSync(join(packages, "shared.pth"), shared);
  writeFileSync(join(shared, "words.py"), Buffer.of(0xc3, 0x28));
  writeFileSync(join(folder, "editable/app/agent.py"), "import words\ndef handle(message): pass");
  // The server refuses this name at once, so the test needs no interpreter.
  const args = ["agent", "deploy", "editable/app/agent.py", "--name", "No Name", "--watch"];
  const child = spawn(LAUNCHER, args, {
    env: { ...process.env, CAXTON_ENDPOINT: server.endpoint },
  });
  try {
    const shown = printed(child);
    await shown("words.py");
    await shown("deploys again after the next change");
    writeFileSync(join(shared, "words.py"), "WORD = 1");
    await shown("metadata.name");
  } finally {
    child.kill();
  }
});

test("--watch of a single file waits for the index file of an imported folder", async () => {
  mkdirSync(join(folder, "single/lib.v2"), { recursive: true });
  writeFileSync(join(folder, "single/one.ts"), 'export { onMessage } from "./lib.v2";');
  const child = spawn(LAUNCHER, ["agent", "deploy", "single/one.ts", "--watch"], {
    env: { ...process.env, CAXTON_ENDPOINT: server.endpoint },
  });
  try {
    const shown = printed(child);
    await shown("Could not resolve");
    writeFileSync(join(folder, "single/lib.v2/index.ts"), 'export const onMessage = () => "one";');
    await shown("default/one is deployed");
    const ask = ["message", "ask", "--to", "default/one/a", "--content", ""];
    expect((await runCommand(ask, { CAXTON_ENDPOINT: server.endpoint })).stdout).toBe("one");
  } finally {
    child.kill();
  }
});
