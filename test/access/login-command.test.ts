/** `caxton login`, `logout` and `context`, with real providers and a real server. */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Context } from "../../cli/login/contexts.ts";
import { connect } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { type Outcome, runCommand } from "../support/command-line.ts";
import { browse, issuersSetting, startProvider } from "../support/oidc.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-login-"));
const file = join(folder, "caxton/contexts.json");
const env = { CAXTON_CONTEXTS_FILE: "", XDG_CONFIG_HOME: folder, BROWSER: "true" };
const users = { dev: ["shop"] };
const staff = await startProvider({ users });
const opaque = await startProvider({ users, isOpaque: true });
const brief = await startProvider({ users, lifetimeSeconds: 3 });
let server: ServerProcess;

beforeAll(async () => {
  const issuers = issuersSetting(
    staff.issuer,
    { name: "opaque", ...opaque.issuer },
    { name: "brief", ...brief.issuer, clockToleranceMs: 0 },
  );
  server = await startServerProcess({ sets: [issuers, "auth.admins=group:shop,group@brief:shop"] });
});

afterAll(async () => {
  await server.dispose();
  await Promise.all([staff.stop(), opaque.stop(), brief.stop()]);
  rmSync(folder, { recursive: true });
});

const caxton = (...words: string[]) => runCommand(words, env);
const stored = () =>
  JSON.parse(readFileSync(file, "utf8")) as { contexts: Record<string, Context> };

/** Runs a command in a process of its own. */
function start(...words: string[]) {
  const { promise: ended, resolve } = Promise.withResolvers<Outcome>();
  const child = execFile(
    LAUNCHER,
    words,
    { env: { ...process.env, ...env } },
    (_, stdout, stderr) => {
      resolve({ code: child.exitCode, stdout, stderr });
    },
  );
  return { child, ended };
}

/** Lets the user visit the address that the command prints. */
function logIn(user: string, ...options: string[]): Promise<Outcome> {
  const { child, ended } = start("login", "--endpoint", server.endpoint, ...options);
  createInterface(child.stderr!).on("line", (line) => {
    if (line.startsWith("http")) void browse(line, user);
  });
  return ended;
}

function makeDue(name: string, changes: object = {}): void {
  const all = stored();
  Object.assign(all.contexts[name]!.login!, { refreshAtMs: 0, ...changes });
  writeFileSync(file, JSON.stringify(all));
}

test("logs in with a browser, and later commands need no options", async () => {
  expect(await logIn("dev", "--context", "work")).toMatchObject({
    code: EXIT.ok,
    stdout: expect.stringContaining("as dev"),
  });
  expect((await caxton("auth", "whoami")).stdout).toContain("user:dev");
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const { stdout } = await caxton("context", "list", "-o", "json");
  expect(JSON.parse(stdout)).toEqual([
    { name: "work", current: true, endpoint: server.endpoint, login: `dev at ${staff.url}` },
  ]);
});

test("keeps the old login if the user declines, or names an unknown issuer", async () => {
  const before = stored();
  expect(await logIn("")).toMatchObject({
    code: EXIT.denied,
    stderr: expect.stringMatching(/access_denied[^]*LOGIN_FAILED/),
  });
  expect((await caxton("login", "--issuer", "nope")).stderr).toContain("default, opaque, brief");
  expect(stored()).toEqual(before);
});

test("refreshes once for concurrent commands, although a refresh token is valid only once", async () => {
  makeDue("work");
  staff.requests.length = 0;
  const outcomes = await Promise.all([1, 2, 3].map(() => start("auth", "whoami").ended));
  expect(outcomes.map(({ code }) => code)).toEqual([0, 0, 0]);
  expect(staff.requests.filter((path) => path === "/token")).toHaveLength(1);
});

test("uses a valid token while the provider is down, and then says what has failed", async () => {
  staff.state = "down";
  makeDue("work");
  expect(await caxton("auth", "whoami")).toMatchObject({ code: EXIT.ok });
  makeDue("work", { expiresAtMs: 0 });
  expect(await caxton("auth", "whoami")).toMatchObject({
    code: EXIT.unavailable,
    stderr: expect.stringContaining("ISSUER_UNAVAILABLE"),
  });
  staff.state = "up";
  // The lock of a command that was killed.
  writeFileSync(`${file}.lock`, String(2 ** 30));
  expect(await caxton("auth", "whoami")).toMatchObject({ code: EXIT.ok });
});

test("lets options win, and sends a context's token to no other endpoint", async () => {
  const token = await staff.mint({ sub: "script" });
  expect((await caxton("auth", "whoami", "--token", token)).stdout).toContain("user:script");
  const other = `localhost:${server.grpcPort}`;
  expect((await caxton("auth", "whoami", "--endpoint", other)).stderr).toContain("has no token");
  expect(await caxton("auth", "whoami", "--endpoint", other, "--context", "work")).toMatchObject({
    code: EXIT.usage,
  });
});

test("revokes the login at the provider when it logs out", async () => {
  const before = readFileSync(file);
  expect(JSON.parse((await caxton("logout", "-o", "json")).stdout)).toEqual({
    loggedOut: true,
    revoked: true,
  });
  expect(await caxton("auth", "whoami")).toMatchObject({ code: EXIT.denied });
  writeFileSync(file, before);
  makeDue("work", { expiresAtMs: 0 });
  expect((await caxton("auth", "whoami")).stderr).toMatch(/invalid_grant[^]*caxton login/);
});

test("logs in on another device, with the ID token if the access token is opaque", async () => {
  expect(await logIn("dev", "--device", "--issuer", "opaque", "--context", "device")).toMatchObject(
    { code: EXIT.ok },
  );
  makeDue("device");
  expect((await caxton("auth", "whoami")).stdout).toContain("user@opaque:dev");
  await caxton("context", "set", "device", "--endpoint", `localhost:${server.grpcPort}`);
  expect(stored().contexts["device"]).not.toHaveProperty("login");
});

test("follows a log for longer than a token is valid", async () => {
  const admin = connect({
    endpoint: server.endpoint,
    token: await staff.mint({ groups: ["shop"] }),
  });
  const files = { "index.ts": "export function onMessage(message) { console.log(message.text); }" };
  await admin.deploy({
    manifest: manifest("talker"),
    source: { $case: "bundle", value: { language: "typescript", files } },
  });
  await admin.send("default/talker/a", "first");
  await logIn("dev", "--issuer", "brief", "--context", "brief");
  const { child, ended } = start("agent", "logs", "talker", "--follow");
  let printed = "";
  child.stdout!.on("data", (chunk: string) => (printed += chunk));
  await expect.poll(() => printed).toContain("first");
  const tokenOf = () => stored().contexts["brief"]!.login!.token;
  await expect.poll(tokenOf).not.toBe(tokenOf());
  await admin.send("default/talker/a", "second");
  await expect.poll(() => printed).toContain("second");
  child.kill();
  admin.close();
  expect((await ended).stdout.match(/first|second/g)).toEqual(["first", "second"]);
});

test("sets, uses and removes contexts, and refuses bad ones", async () => {
  const tokenFile = join(folder, "token");
  writeFileSync(tokenFile, await staff.mint({ sub: "pod" }));
  await caxton("context", "set", "pod", "--endpoint", server.endpoint, "--token-file", tokenFile);
  await caxton("context", "use", "pod");
  expect((await caxton("auth", "whoami")).stdout).toContain("user:pod");
  const before = stored();
  const refused = [
    ["use", "__proto__"],
    ["remove", "none"],
    ["set", "new"],
    ["set", "a b"],
    ["set", "pod", "--endpoint", "x"],
    ["set", "pod", "--token", "t"],
  ];
  for (const words of refused)
    expect(await caxton("context", ...words)).toMatchObject({ code: EXIT.usage });
  expect(stored()).toEqual(before);
  await caxton("context", "remove", "pod");
  expect((await caxton("context", "list")).stdout).not.toMatch(/pod|\*/);
  writeFileSync(file, '{"contexts": {"a": secret');
  const { stderr } = await caxton("context", "list");
  expect(stderr).toContain(`Can't read ${file}`);
  expect(stderr).not.toContain("secret");
});
