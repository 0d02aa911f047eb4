import { execFileSync, spawn } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { unifiedDiff } from "../../cli/apply/unified-diff.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, Wire } from "../support/wire.ts";

type Files = Record<string, string | Buffer>;

const root = mkdtempSync(join(tmpdir(), "caxton-apply-"));
const ECHO = fixtureModule("echo");
let server: ServerProcess;
let wire: Wire;

beforeAll(async () => {
  server = await startServerProcess();
  wire = new Wire(server.endpoint);
});

afterAll(async () => {
  wire.close();
  await server.dispose();
  rmSync(root, { recursive: true });
});

const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
const manifest = (agent: string, spec = "{}"): string => {
  const [namespace, name] = agent.split("/");
  return `apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: ${name}, namespace: ${namespace}}\nspec: ${spec}\n`;
};
const greeter = (word: string): string =>
  `let count = 0;\nexport function onMessage(): string {\n  return "${word} " + ++count;\n}\n`;

function write(folder: string, files: Files): string {
  for (const [name, content] of Object.entries(files)) {
    const path = join(root, folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
  }
  return join(root, folder);
}

/** Returns the files of agents that each have a folder with their name. */
function echoes(...agents: string[]): Files {
  return Object.fromEntries(
    agents.flatMap((agent): [string, string | Buffer][] => [
      [`${agent.split("/")[1]}/agent.yaml`, manifest(agent)],
      [`${agent.split("/")[1]}/echo.wasm`, ECHO],
    ]),
  );
}

async function apply(path: string, ...options: string[]): Promise<string> {
  const { code, stdout, stderr } = await caxton("apply", "-f", path, ...options);
  expect(code, stderr).toBe(EXIT.ok);
  return stdout;
}

async function agentsIn(namespace: string) {
  return (await wire.call(wire.agents.listAgents.bind(wire.agents), { namespace })).agents;
}

const namesIn = async (namespace: string) => (await agentsIn(namespace)).map(({ name }) => name);

test("creates the agents of a folder, shows an edit as a diff, and changes nothing the second time", async () => {
  const folder = write("shop", {
    "front/greeter/agent.yaml": manifest("shop/greeter"),
    "front/greeter/index.ts": greeter("Hello"),
    "modules/echo.json":
      '{"kind": "Agent", "apiVersion": "caxton/v1", "metadata": {"name": "echo", "namespace": "shop"}}',
    "modules/echo.wasm": ECHO,
    "modules/other.wasm": "not the code of any manifest",
    "compose.yaml": "services: {}",
    "config-map.yaml": "apiVersion: v1\ndata:\n  agent: |\n    apiVersion: caxton/v1\n",
    "node_modules/example/agent.yaml": "broken: [",
    ".git/agent.yaml": "broken: [",
  });
  symlinkSync(folder, join(folder, "front/loop"));
  expect(await apply(folder, "--dry-run")).toContain("2 to create");
  expect(await namesIn("shop")).toEqual([]);
  expect(await apply(folder)).toMatch(
    /shop\/greeter is deployed.*\nshop\/echo is deployed.*\n2 created\n$/,
  );
  expect(await wire.askText("shop/greeter/a", "")).toBe("Hello 1");
  const first = await agentsIn("shop");
  expect(await apply(folder, "--prune")).toContain("2 unchanged");
  await apply(folder, "--dry-run", "--exit-code");

  write("shop/front/greeter", {
    "index.ts": greeter("Hi"),
    "agent.yaml": manifest("shop/greeter", '{attemptsMax: 5, config: {bell: "\\a"}}'),
  });
  const preview = await caxton("apply", "-f", folder, "--dry-run", "--exit-code");
  expect(preview.code).toBe(EXIT.differs);
  expect(preview.stdout.replaceAll(folder, ".")).toMatchInlineSnapshot(`
    "shop/greeter would be changed by ./front/greeter/agent.yaml
      manifest:
        -spec.attemptsMax: 3
        +spec.attemptsMax: 5
        +spec.config.bell: "\\u0007"
      index.ts:
         var count = 0;
         function onMessage() {
        -  return "Hello " + ++count;
        +  return "Hi " + ++count;
         }
         
    shop/echo is unchanged
    1 to change, 1 unchanged
    "
  `);
  expect(JSON.parse(await apply(folder, "--dry-run", "-o", "json"))).toMatchObject({
    changed: true,
    changes: [
      { name: "shop/greeter", action: "update", actors: 1, upgrade: { kept: ["count"] } },
      { name: "shop/echo", action: "none" },
    ],
  });
  expect(await agentsIn("shop")).toEqual(first);

  const applied = await apply(join(folder, "front/greeter/agent.yaml"), "-o", "json");
  expect(JSON.parse(applied)).toMatchObject({ changes: [{ action: "update" }] });
  expect(await wire.askText("shop/greeter/a", "")).toBe("Hi 2");
});

test("reports every faulty manifest and changes nothing", async () => {
  const folder = write("faults", echoes("faults/gone", "faults/a"));
  await apply(folder);
  const before = await agentsIn("faults");
  rmSync(join(folder, "gone"), { recursive: true });
  write("faults", {
    ...echoes("faults/new"),
    "a/agent.yaml": manifest("faults/a", "{attemptsMax: 9}"),
  });
  const faults: [Files, string[]][] = [
    [
      {
        "x/agent.yaml": "kind: [",
        "y/agent.yaml": manifest("faults/y"),
        "z/q.yml": "apiVersion: caxton/v1\nkind: Quota",
      },
      ["x/agent.yaml: The manifest is not valid", "y has nothing to deploy", 'kind: is "Quota"'],
    ],
    [
      {
        ...echoes("faults/x", "faults/y"),
        "x/agent.yaml": "",
        "y/agent.yaml": manifest("faults/a"),
      },
      ["x/agent.yaml: ", "a/agent.yaml declares faults/a too"],
    ],
    [
      { "x/x.yaml": Buffer.from(manifest("faults/x"), "utf16le"), "x/x.wasm": ECHO },
      ["x/x.yaml: "],
    ],
  ];
  for (const [files, expected] of faults) {
    const faulty = write("faults/more", files);
    const { code, stderr } = await caxton("apply", "-f", folder, "--prune", "--yes");
    expect(code).toBe(EXIT.invalid);
    for (const text of [...expected, "APPLY_REFUSED"]) expect(stderr).toContain(text);
    expect(await agentsIn("faults")).toEqual(before);
    rmSync(faulty, { recursive: true });
  }
});

describe("pruning", () => {
  test("deletes only what was applied from the folder, and only with --yes", async () => {
    const folder = write("team/agents", echoes("mine/a", "mine/b", "last/c"));
    await apply(folder);
    await apply(folder, "--namespace", "staging");
    await apply(write("team/agents-too", echoes("mine/other-folder")));
    await wire.deploy(manifest("mine/by-hand"), ECHO);
    await apply(join(folder, "a"), "--prune", "--yes");
    for (const name of ["b", "c"]) rmSync(join(folder, name), { recursive: true });

    expect(await apply(folder)).toContain("mine/b is no longer declared");
    expect(await apply(folder, "--prune", "--dry-run")).toContain("2 to delete");
    const unconfirmed = await caxton("apply", "-f", folder, "--prune");
    expect(unconfirmed).toMatchObject({
      code: EXIT.usage,
      stderr: expect.stringContaining("--yes"),
    });
    const empty = write("team/agents/empty", { "notes.txt": "" });
    for (const path of [empty, `${folder}x`]) {
      expect((await caxton("apply", "-f", path, "--prune", "--yes")).code).toBe(EXIT.usage);
    }
    expect(await namesIn("mine")).toEqual(["a", "b", "by-hand", "other-folder"]);

    expect(await apply(folder, "--prune", "--yes")).toContain("2 deleted, 1 unchanged");
    expect(await namesIn("mine")).toEqual(["a", "by-hand", "other-folder"]);
    expect(await namesIn("last")).toEqual([]);
    expect(await namesIn("staging")).toEqual(["a", "b", "c"]);
    await apply(folder, "--prune", "--yes", "--namespace", "staging");
    expect([await namesIn("staging"), (await namesIn("mine"))[0]]).toEqual([["a"], "a"]);
  });

  test("refuses to delete actors because a name or a manifest file was changed", async () => {
    const folder = write("renames", echoes("renames/cart", "renames/other"));
    await apply(folder);
    await wire.askText("renames/cart/a", "hello");
    const expectRefusal = async (text: string): Promise<void> => {
      const { code, stderr } = await caxton("apply", "-f", folder, "--prune", "--yes");
      expect({ code, stderr }).toMatchObject({
        code: EXIT.conflict,
        stderr: expect.stringContaining(text),
      });
      expect(stderr).toContain("PRUNE_REFUSED");
      expect(await namesIn("renames")).toEqual(["cart", "other"]);
    };
    const file = join(folder, "cart/agent.yaml");
    writeFileSync(file, manifest("renames/crat"));
    await expectRefusal("now declares renames/crat");
    writeFileSync(file, manifest("renames/cart"));
    renameSync(file, `${file}~`);
    await expectRefusal("its folder still has echo.wasm");

    renameSync(`${file}~`, file);
    renameSync(join(folder, "cart"), join(folder, "moved"));
    expect(await apply(folder, "--prune")).toContain("2 unchanged");
    expect((await agentsIn("renames"))[0]).toMatchObject({
      actors: 1,
      origin: expect.stringMatching(/moved\/agent.yaml$/),
    });
  });

  test("recognises another clone of the repository, and stores no login", async () => {
    const clone = (folder: string, remote: string): string => {
      execFileSync("git", ["init", "--quiet", folder]);
      execFileSync("git", ["-C", folder, "config", "remote.origin.url", remote]);
      return join(folder, "agents");
    };
    write("laptop/agents", echoes("clones/a", "clones/b"));
    cpSync(join(root, "laptop/agents/a"), join(root, "ci/agents/a"), { recursive: true });
    await apply(clone(join(root, "laptop"), "https://me:secret@git.example/acme/shop"));
    expect((await agentsIn("clones"))[1]!.origin).toBe("git.example/acme/shop/agents/b/agent.yaml");
    await apply(clone(join(root, "ci"), "git@git.example:acme/fork.git"), "--prune", "--yes");
    expect(await namesIn("clones")).toEqual(["a", "b"]);
    await apply(clone(join(root, "ci"), "git@git.example:acme/shop.git"), "--prune", "--yes");
    expect(await namesIn("clones")).toEqual(["a"]);
  });
});

test("watching applies edits, survives a half-written file, and deletes nothing", async () => {
  const folder = write("watched", echoes("watched/a", "watched/b"));
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  const child = spawn(LAUNCHER, ["apply", "-f", folder, "--watch", "--prune", "--yes"], { env });
  onTestFinished(() => void child.kill());
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk) => (output += chunk));
  await expect.poll(() => output).toContain("watching");
  write("watched", { "a/agent.yaml": manifest("watched/a").slice(0, 50) });
  await expect.poll(() => output).toContain("APPLY_REFUSED");
  rmSync(join(folder, "b"), { recursive: true });
  write("watched", { "a/agent.yaml": manifest("watched/a", "{attemptsMax: 7}") });
  await expect.poll(() => output).toContain("1 changed, 1 no longer declared");
  expect(await agentsIn("watched")).toMatchObject([
    { manifest: { attemptsMax: 7 } },
    { name: "b" },
  ]);
});

test("a diff has context and gaps, and stays small for texts that have nothing in common", () => {
  const text = (letters: string) => letters.replaceAll(/./g, "$&\n");
  expect(unifiedDiff(text("abcdefg"), text("Abcdefgh"), 1).join("|")).toBe("-a|+A| b|…| g|+h");
  expect(unifiedDiff(text("aa"), text("a"), 0)).toEqual(["-a"]);
  expect(unifiedDiff("", "", 2)).toEqual([]);
  expect(unifiedDiff("a\n".repeat(50_000), "b\n".repeat(50_000), 2)).toHaveLength(100_000);
});

test("applies a manifest whose extension has capitals, and reports one with another extension", async () => {
  const folder = write("capitals", {
    "upper.YAML": manifest("capitals/upper"),
    "upper.wasm": ECHO,
    "saved.yaml.txt": manifest("capitals/saved"),
    "notes.txt": "No manifest.",
  });
  const { code, stderr } = await caxton("apply", "-f", folder);
  expect([code, await namesIn("capitals")]).toEqual([EXIT.ok, ["upper"]]);
  expect(stderr.match(/skipped \S+/g)).toEqual([`skipped ${join(folder, "saved.yaml.txt")}.`]);
});
