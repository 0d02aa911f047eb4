/** Programs that need more than the default limits: the node chooses their memory, or one refusal has all lines to paste. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";

const MIB = 1024 ** 2;
const root = mkdtempSync(join(tmpdir(), "caxton-limits-"));
const config = join(root, "caxton.yaml");
let server: ServerProcess;

beforeAll(async () => {
  writeFileSync(config, "limits: { moduleBytesMax: 1200000, bundleBytesMax: 1000000 }");
  // Such a small node gives a program no more memory than it needs.
  const sets = ["limits.liveActorBytesMax=64MiB"];
  server = await startServerProcess({ args: ["--config", config], sets });
});
afterAll(async () => {
  await server.dispose();
  rmSync(root, { recursive: true });
});

const header = (name: string) => `apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: ${name}}\n`;
const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
const ask = async (name: string) =>
  (await caxton("message", "ask", "--to", `default/${name}/a`, "--content", "")).stdout;

function deploy(name: string, files: Record<string, string>, spec = "") {
  for (const [path, text] of Object.entries({ ...files, "agent.yaml": header(name) + spec })) {
    mkdirSync(dirname(join(root, name, path)), { recursive: true });
    writeFileSync(join(root, name, path), text);
  }
  return caxton("agent", "deploy", join(root, name));
}

/** Returns the lines below the sentence that names where they go. */
function pasted(stderr: string, where: string): string {
  const [, lines] = new RegExp(`Put this into ${where}.*\\n((?: {4}.*\\n)+)`).exec(stderr)!;
  return lines!.replace(/^ {4}/gm, "");
}

async function pagesOf(name: string): Promise<number> {
  const { stdout } = await caxton("agent", "inspect", `default/${name}`, "-o", "json");
  return Number(/"memoryPagesMax": ?(\d+)/.exec(stdout)![1]);
}

/** Returns a program that starts with a table, and takes 6 MiB more for a message. */
const withTable = (mib: number, more = "") => ({
  "index.ts": `const table = new Uint8Array(${mib * MIB}); ${more}
    export const onMessage = () => String(table.length + new Uint8Array(${6 * MIB}).length);`,
});

test.each([
  ["small", 1, 256],
  ["tight", 12, 512],
  ["large", 20, 768],
])("gives a %s program without a limit the memory that it needs", async (name, mib, pages) => {
  const { code, stderr } = await deploy(name, withTable(mib));
  expect(code).toBe(0);
  expect(stderr.includes(`limits.memoryPagesMax: is ${pages}`)).toBe(pages > 256);
  expect(await pagesOf(name)).toBe(pages);
  expect(await ask(name)).toBe(String((mib + 6) * MIB));
  expect((await deploy(name, withTable(mib))).stdout).toContain("is unchanged");
});

test("keeps the default memory for a source that already runs with it", async () => {
  await deploy("kept", withTable(12), "spec: { limits: { memoryPagesMax: 256 } }");
  expect(await pagesOf("kept")).toBe(256);
  expect((await deploy("kept", withTable(12), "spec: { attemptsMax: 2 }")).code).toBe(0);
  expect(await pagesOf("kept")).toBe(256);
});

test("names memory and fuel in one refusal, with values that work", async () => {
  const files = withTable(20, "for (let i = 0; i < 1e6; i++) table[i] = i;");
  const low = "spec: { limits: { memoryPagesMax: 200, fuelPerDeployment: 100000000 } }";
  const { stderr } = await deploy("fixed", files, low);
  expect(stderr).toContain("code: LIMITS_TOO_LOW");
  const lines = pasted(stderr, "agent.yaml");
  expect(lines).toMatch(
    /^spec:\n {2}limits:\n {4}memoryPagesMax: 768\n {4}fuelPerDeployment: \d+\n$/,
  );
  expect((await deploy("fixed", files, lines)).code).toBe(0);
  expect(await ask("fixed")).toBe(String(26 * MIB));
});

test("reports the fault that lies behind a lack of memory, and an allocation without end", async () => {
  const behind = await deploy("faulty", withTable(20, 'throw new Error("no key");'));
  expect(behind.stderr).toContain("Error: no key");
  const endless = withTable(1, `const all = []; for (;;) all.push(new ArrayBuffer(${8 * MIB}));`);
  expect((await deploy("faulty", endless)).stderr).toMatch(/used all its memory, also when it got/);
});

test("gives the global process only to programs with a package that needs it", async () => {
  const program = (name: string) => ({
    [`node_modules/${name}/index.js`]: "export const kind = () => typeof process.cwd();",
    "index.ts": `import { kind } from "${name}";
      export const onMessage = () => typeof process === "undefined" ? "none" : kind();`,
  });
  await deploy("mastra", program("@mastra/core"));
  await deploy("other", program("other"));
  expect([await ask("mastra"), await ask("other")]).toEqual(["string", "none"]);
});

test("names all settings of the node in one refusal, with values that work", async () => {
  const text = (length: number) =>
    `export const onMessage = () => String([...${JSON.stringify("x".repeat(length))}.slice(-3)]);`;
  const client = connect({ endpoint: server.endpoint });
  const upload = (length: number) => {
    const value = { language: "typescript", files: { "index.ts": text(length) } };
    return client.deploy({ manifest: header("long"), source: { $case: "bundle", value } });
  };
  const advice = (pattern: RegExp) => ({
    findings: expect.arrayContaining([
      expect.objectContaining({ at: "node", hint: expect.stringMatching(pattern) }),
    ]),
  });
  await expect(upload(1_100_000)).rejects.toMatchObject(
    advice(/limits:\n {2}bundleBytesMax: \d+$/),
  );
  await expect(upload(1_300_000)).rejects.toMatchObject(
    advice(/moduleBytesMax.*\n.*bundleBytesMax/),
  );
  client.close();

  // gRPC would cut off an upload of this size without advice.
  const { stderr } = await deploy("long", { "index.ts": text(3_000_000) });
  expect(stderr).toContain("code: MODULE_TOO_LARGE");
  writeFileSync(config, pasted(stderr, "its configuration file"));
  await server.dispose();
  server = await startServerProcess({ args: ["--config", config] });
  expect((await caxton("agent", "deploy", join(root, "long"))).code).toBe(0);
  expect(await ask("long")).toBe("x,x,x");
});
