/** `caxton message send --lines` against a real server. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { LINE_BYTES_MAX } from "../../cli/lines/read-lines.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { manifest, Wire } from "../support/wire.ts";

const AGENT = `const seen = [];
export function onMessage(m) {
  if (m.text === "seen?") return JSON.stringify(seen);
  seen.push(m.headers.show ? [m.performative, m.contentType, m.headers.show, m.text].join(" ") : m.text);
}`;
const POLL = { timeout: 30_000 };
const folder = mkdtempSync(join(tmpdir(), "caxton-lines-"));
let server: ServerProcess;
let wire: Wire;
let files = 0;

beforeAll(async () => {
  server = await startServerProcess({ sets: ["limits.messageBytesMax=262144"] });
  wire = new Wire(server.endpoint);
  await wire.deployTypeScript(manifest("list"), { "index.ts": AGENT });
});

afterEach(() => vi.restoreAllMocks());

afterAll(async () => {
  wire.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

const line = (key: string, content: unknown, agent = "list"): string =>
  `${JSON.stringify({ receiver: `default/${agent}/${key}`, content })}\n`;
const seen = async (key: string): Promise<unknown> =>
  JSON.parse(await wire.askText(`default/list/${key}`, "seen?"));
const send = (file: string, ...options: string[]) =>
  runCommand(["message", "send", "--lines", file, ...options], {
    CAXTON_ENDPOINT: server.endpoint,
  });

function fileWith(content: string | Buffer): string {
  const file = join(folder, `${files++}.jsonl`);
  writeFileSync(file, content);
  return file;
}

function startOnPipe(endpoint: string, ...options: string[]) {
  const env = { ...process.env, CAXTON_ENDPOINT: endpoint, TMPDIR: folder };
  const child = spawn(LAUNCHER, ["message", "send", "--lines", "-", ...options], { env });
  let stderr = "";
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  return {
    child,
    ended: once(child, "close").then(([code]) => ({ code: code as number, stderr })),
  };
}

test("gives each actor its lines in order, and deletes the progress file", async () => {
  const numbers = Array.from({ length: 4500 }, (_, i) => i);
  const file = fileWith(numbers.map((i) => line(`k${i % 100}`, i)).join(""));
  const { code, stdout } = await send(file, "-o", "json");
  expect([code, JSON.parse(stdout)]).toEqual([EXIT.ok, { accepted: 4500, earlier: 0, skipped: 0 }]);
  expect(await seen("k7")).toEqual(numbers.filter((i) => i % 100 === 7).map(String));
  expect(existsSync(`${file}.progress`)).toBe(false);
});

test("sends no line to an actor after one that the server has refused", async () => {
  const lines = [
    line("default", "a".repeat(300_000)),
    '{"receiver":"default/list","content":2}\n',
    line("other", 3),
  ];
  const file = fileWith(lines.join(""));
  const { code, stderr } = await send(file);
  expect(code).toBe(EXIT.invalid);
  expect(stderr).toMatch(/error: Line 1: .*MESSAGE_TOO_LARGE/s);
  expect(await seen("default")).toEqual([]);
  writeFileSync(file, lines.with(0, line("default", 1)).join(""));
  expect(await send(file)).toMatchObject({ stdout: "3 lines accepted, 1 of them earlier\n" });
  expect([await seen("default"), await seen("other")]).toEqual([["1", "2"], ["3"]]);
});

test("reads the fields of REST, exact numbers, and files of Windows", async () => {
  const to = '"receiver": "default/list/fields"';
  const lines = [
    `\uFEFF{${to}, "content": {"id": 9007199254740993, "price": 1.10}}`,
    " \t",
    `{${to}, "content": "tschüß", "performative": "request", "headers": {"show": "own"}}`,
    `{${to}, "content": "quoted", "contentType": "application/json"}`,
    `{${to}, "contentBase64": "aGk="}`,
  ];
  await send(fileWith(lines.join("\r\n")), "--header", "show=all");
  await send(fileWith('{"receiver": 1}\n"text"\n'), "--to", "default/list/fields");
  expect(await seen("fields")).toEqual([
    'inform application/json all {"id": 9007199254740993, "price": 1.10}',
    "request text/plain own tschüß",
    'inform application/json all "quoted"',
    "inform application/octet-stream all hi",
    '{"receiver": 1}',
    "text",
  ]);
});

test("stops before an invalid line, and continues when it is corrected", async () => {
  const file = fileWith(`${line("fix", 1)}\n{"receiver"\n${line("fix", 3)}`);
  const { code, stderr } = await send(file);
  expect(code).toBe(EXIT.invalid);
  expect(stderr).toMatch(/Line 3 is not one JSON value.*INVALID_LINE/s);
  expect(await seen("fix")).toEqual(["1"]);
  writeFileSync(file, `${line("fix", 1)}\n${line("fix", 2)}${line("fix", 3)}`);
  expect(await send(file)).toMatchObject({ code: EXIT.ok });
  expect(await seen("fix")).toEqual(["1", "2", "3"]);
});

test("reports each wrong line with --keep-going", async () => {
  const to = '"receiver":"default/list/skip"';
  const wrong: [string, string][] = [
    ["1\r2", "has a CR without an LF"],
    ["[1]", 'is not an object with a "receiver"'],
    [`{${to},"contnet":1}`, 'has the unknown field "contnet"'],
    [`{${to},"id":1}`, 'has a "id" that is not a text'],
    [`{${to},"headers":{"a":1}}`, 'has "headers" that are not'],
    [`{${to},"content":1,"contentBase64":""}`, "has both"],
    [`{${to},"contentBase64":"a b"}`, 'has a "contentBase64" that is not base64'],
    [`{${to},"content":"\xfc"}`, "is not UTF-8"],
    [`{${to},"content":"${"a".repeat(LINE_BYTES_MAX + 200_000)}"}`, "has more than"],
  ];
  const lines = `${wrong.map(([text]) => text).join("\n")}\n${line("a", 1, "missing")}${line("skip", 1)}`;
  const { code, stdout, stderr } = await send(
    fileWith(Buffer.from(lines, "latin1")),
    "--keep-going",
  );
  expect([code, stdout]).toEqual([EXIT.invalid, "1 line accepted, 10 skipped\n"]);
  for (const [i, [, text]] of wrong.entries()) expect(stderr).toContain(`Line ${i + 1} ${text}`);
  expect(stderr).toContain("Line 10: No agent is deployed");
  expect(await seen("skip")).toEqual(["1"]);
});

test("skips no last line that a growing file may still complete", async () => {
  const [file, progress] = [fileWith(`x\n${line("grow", 1).slice(0, 20)}`), join(folder, "grow")];
  expect((await send(file, "--keep-going", "--progress", progress)).code).toBe(EXIT.invalid);
  writeFileSync(file, `x\n${line("grow", 1)}`);
  expect((await send(file, "--keep-going", "--progress", progress)).code).toBe(EXIT.ok);
  expect(await seen("grow")).toEqual(["1"]);
});

test("sends no number that a growing file may still make longer", async () => {
  const file = fileWith('"a"\n-1.5');
  const options = ["--to", "default/list/digits", "--progress", join(folder, "digits")];
  expect((await send(file, ...options)).stderr).toContain("Line 2 is a number without a line feed");
  writeFileSync(file, '"a"\n-1.5e3\n[7]');
  expect((await send(file, ...options)).code).toBe(EXIT.ok);
  expect(await seen("digits")).toEqual(["a", "-1.5e3", "[7]"]);
});

test("takes a field that is null as absent, except for the content", async () => {
  const nulls = { id: null, headers: null, performative: null, contentBase64: null, content: null };
  const file = fileWith(JSON.stringify({ receiver: "default/list/nulls", ...nulls }));
  await send(file, "--header", "show=all", "--performative", "request");
  expect(await seen("nulls")).toEqual(["request application/json all null"]);
  for (const wrong of ['{"receiver":null}', '{"receiver":"default/list","colour":null}'])
    expect((await send(fileWith(wrong))).stderr).toContain("INVALID_LINE");
});

test("continues at any later time after a quota has refused lines", async () => {
  const deploy = (actorsMax: number) =>
    wire.deployTypeScript(manifest("few", `{quota: {actorsMax: ${actorsMax}}}`), {
      "index.ts": AGENT,
    });
  await deploy(1);
  const file = fileWith(Array.from({ length: 40 }, (_, i) => line(`k${i}`, i, "few")).join(""));
  expect((await send(file)).stderr).toContain("ACTOR_QUOTA_EXCEEDED");
  await deploy(1000);
  passAnHour();
  expect((await send(file)).stdout).toContain("40 lines accepted");
});

test("goes on for longer than a round while a rate limit lets lines pass", async () => {
  await wire.deployTypeScript(manifest("slow", "{quota: {messagesPerSecond: 10}}"), {
    "index.ts": AGENT,
  });
  const file = fileWith(Array.from({ length: 45 }, (_, i) => line(`k${i}`, i, "slow")).join(""));
  // The command's minute passes in the time that 30 lines need.
  const { now } = Date;
  const startMs = now();
  vi.spyOn(Date, "now").mockImplementation(() => startMs + 25 * (now() - startMs));
  expect((await send(file)).stdout).toContain("45 lines accepted");
});

test("says so if a piped content is not sent", async () => {
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  const notesOf = async (command: string): Promise<string> => {
    const script = `echo hi | "$0" message ${command} --to default/list/piped`;
    return (await promisify(execFile)("sh", ["-c", script, LAUNCHER], { env })).stderr;
  };
  expect(await notesOf("send")).toContain("add - to send the standard input");
  expect(await notesOf("send --content ''")).toBe("");
});

test("waits for a server that is unreachable for a while", async () => {
  const proxy = await TcpProxy.start(server.grpcPort);
  const { child, ended } = startOnPipe(proxy.url);
  child.stdin.write(line("wait", 1));
  await expect.poll(() => seen("wait"), POLL).toEqual(["1"]);
  proxy.disturb({ isCut: true });
  child.stdin.end(line("wait", 2) + line("wait-too", 1));
  await once(child.stderr, "data");
  proxy.heal();
  expect(await ended).toMatchObject({ code: EXIT.ok, stderr: expect.stringContaining("retrying") });
  expect(await seen("wait")).toEqual(["1", "2"]);
  await proxy.close();
});

test("refuses an input whose sent lines have changed", async () => {
  const options = [
    "--to",
    "default/list/grows",
    "--any-order",
    "--progress",
    join(folder, "grows"),
  ];
  await send(fileWith("1\n2\n"), ...options);
  for (const changed of ["1\n5\n3\n", "2\n1\n3\n", "1\n", ""]) {
    const { code, stderr } = await send(fileWith(changed), ...options);
    expect([code, /code: (\w+)/.exec(stderr)?.[1]]).toEqual([EXIT.conflict, "INPUT_CHANGED"]);
  }
  expect(await send(fileWith("1\n2\n3\n"), ...options, "--to", "default/list/b")).toMatchObject({
    code: EXIT.conflict,
  });
  await send(fileWith("1\r\n2\r\n3\r\n"), ...options);
  expect(((await seen("grows")) as string[]).toSorted()).toEqual(["1", "2", "3"]);
});

test("sends the lines of a pipe as they come, and continues long after Ctrl-C", async () => {
  const { child, ended } = startOnPipe(server.endpoint);
  child.stdin.write(line("pipe", 1));
  await expect.poll(() => seen("pipe"), POLL).toEqual(["1"]);
  child.kill("SIGINT");
  const { code, stderr } = await ended;
  expect(code).toBe(EXIT.interrupted);
  passAnHour();
  await send(
    fileWith(line("pipe", 1) + line("pipe", 2)),
    "--progress",
    /--progress (\S+)/.exec(stderr)![1]!,
  );
  expect(await seen("pipe")).toEqual(["1", "2"]);
});

function passAnHour(): void {
  const { now } = Date;
  vi.spyOn(Date, "now").mockImplementation(() => now() + 3_600_000);
}

test("sends a line once although a kill has lost its answer", async () => {
  let dropsAnswers = false;
  const proxy = createServer((client) => {
    const upstream = connect(server.grpcPort, "127.0.0.1");
    client.on("error", () => undefined).on("close", () => upstream.destroy());
    client.pipe(upstream).on("error", () => undefined);
    upstream.on("data", (chunk) => dropsAnswers || client.write(chunk));
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const progress = join(folder, "killed");
  const file = fileWith([1, 2, 3].map((n) => line("kill", n)).join(""));
  const { child, ended } = startOnPipe(
    `127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    "--progress",
    progress,
  );
  child.stdin.write(line("kill", 1));
  // Reads the file as bytes, because it is locked.
  await expect
    .poll(() => existsSync(progress) && readFileSync(progress, "latin1"), POLL)
    .toContain('"accepted":1');
  dropsAnswers = true;
  child.stdin.write(line("kill", 2));
  await expect.poll(() => seen("kill"), POLL).toEqual(["1", "2"]);
  expect((await send(file, "--progress", progress)).stderr).toContain("Another command uses");
  child.kill("SIGKILL");
  await ended;
  proxy.close();
  const killed = readFileSync(progress);
  const again = (...options: string[]) => send(file, "--progress", fileWith(killed), ...options);

  expect(await again()).toMatchObject({ code: EXIT.ok });
  expect(await seen("kill")).toEqual(["1", "2", "3"]);
  passAnHour();
  expect((await again()).stderr).toMatch(/their ids: 2\..*SEND_OUTCOME_UNKNOWN/s);
  expect(await seen("kill")).toEqual(["1", "2", "3"]);
  expect((await again("--uncertain", "skip")).stdout).toContain(
    "2 lines accepted, 1 of them earlier, 1 skipped",
  );
  expect((await again("--uncertain", "send")).stdout).toContain("3 lines accepted");
});

test("refuses wrong options, and leaves a file alone that is no progress file", async () => {
  const file = fileWith(line("never", 1));
  for (const options of [
    ["--progress", file],
    ["--progress", join(folder, "no/folder")],
    ["--id", "1"],
    ["-"],
  ]) {
    expect(await send(file, ...options)).toMatchObject({ code: EXIT.usage });
  }
  for (const input of [folder, join(folder, "missing")])
    expect((await send(input)).stderr).toContain("Can't read");
  for (const options of [[], ["--to", "default/list/never", "--keep-going"]]) {
    expect(
      await runCommand(["message", "send", ...options], { CAXTON_ENDPOINT: server.endpoint }),
    ).toMatchObject({ code: EXIT.usage });
  }
  expect([readFileSync(file, "utf8"), await seen("never")]).toEqual([line("never", 1), []]);
});
