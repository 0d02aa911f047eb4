/** Deprecated names keep working, and each process warns once. The test adds entries for the kinds that the table lacks. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Metadata } from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openApi } from "../../scripts/openapi.ts";
import { LiveConfig } from "../../src/base/config/live-config.ts";
import { type Deprecation, DEPRECATIONS } from "../../src/base/deprecations.ts";
import { createLogger } from "../../src/base/log/log.ts";
import { RecentLog } from "../../src/base/log/recent-log.ts";
import { SubscribeMessagesRequest } from "../../src/gen/caxton/v1/message.ts";
import { type RunningServer, startServer } from "../../src/node/server.ts";
import { runCommand } from "../support/command-line.ts";
import { Wire } from "../support/wire.ts";

const period = { since: "2030-01-01", until: "2031-02-03" };
const ADDED: Deprecation[] = [
  { kind: "method", name: "ListAgents", replacement: "FindAgents", ...period },
  { kind: "method", name: "SubscribeMessages", replacement: "Watch", ...period },
  { kind: "setting", name: "api.grpc.maxStreams", replacement: "api.grpc.streamsMax", ...period },
  { kind: "command line", name: "caxton supervisor", replacement: "caxton tree", ...period },
  { kind: "command line", name: "caxton actor list --limit", replacement: "--rows", ...period },
  { kind: "command line", name: "caxton --no-color", replacement: "NO_COLOR", ...period },
];
const HEADERS = {
  deprecation: "@1893456000",
  sunset: "Mon, 03 Feb 2031 00:00:00 GMT",
};

const folder = mkdtempSync(join(tmpdir(), "caxton-deprecations-"));
const file = join(folder, "caxton.yaml");
const recent = new RecentLog();
let server: RunningServer;
let wire: Wire;

beforeAll(async () => {
  (DEPRECATIONS as Deprecation[]).push(...ADDED);
  writeFileSync(file, "limits: {residentActorsMax: 7}");
  const sets = ["grpc", "http", "rest"].map((name) => `api.${name}.port=0`);
  sets.push("workers.count=1", "log.level=warn", `storage.directory=${join(folder, "data")}`);
  const live = new LiveConfig({ file, sets });
  server = await startServer(live, createLogger(live.current.log, recent));
  wire = new Wire(`127.0.0.1:${server.grpcPort}`);
});

afterAll(async () => {
  (DEPRECATIONS as Deprecation[]).splice(-ADDED.length);
  wire.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

const warningsOf = (name: string) =>
  recent.lines
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ deprecated }) => deprecated === name);
const caxton = (...args: string[]) =>
  runCommand(args, { CAXTON_ENDPOINT: `127.0.0.1:${server.grpcPort}` });
const get = (path: string) => fetch(`http://127.0.0.1:${server.restPort}/api/v1/${path}`);

test("a node logs a deprecated setting once, at its start or at the reload that brings it", async () => {
  expect(warningsOf("limits.residentActorsMax")).toHaveLength(1);
  writeFileSync(file, "limits: {residentActorsMax: 8}\napi: {grpc: {maxStreams: 50}}");
  expect((await caxton("config", "reload")).stdout).toContain("api.grpc.streamsMax");
  await caxton("config", "reload");
  expect(warningsOf("limits.residentActorsMax")).toMatchObject([
    { level: 40, replacement: "limits.liveActorsMax", until: "2027-12-26" },
  ]);
  expect(warningsOf("api.grpc.maxStreams")).toHaveLength(1);
});

test("config validate warns of a deprecated setting", async () => {
  const other = join(folder, "other.yaml");
  writeFileSync(other, "limits: {crashIntentsMax: 2}");
  expect(await caxton("config", "validate", other)).toMatchObject({
    code: 0,
    stderr:
      "warning: 'limits.crashIntentsMax' is deprecated; use 'limits.crashesPerMessageMax'. It works at least until 2027-12-26.\n",
  });
});

test.for([
  ["actor list --status held", /--status held' is deprecated; .*--status quarantined.*2027-12-26/],
  ["actor list --limit 5", /'caxton actor list --limit' is deprecated; use '--rows'.*2031-02-03/],
  ["supervisor tree", /'caxton supervisor' is deprecated/],
  ["actor list --no-color", /'caxton --no-color' is deprecated/],
] as const)("caxton %s works and warns once", async ([words, warning]) => {
  const args = [...words.split(" "), "-o", "json"];
  const first = await caxton(...args);
  expect(first).toMatchObject({ code: 0, stderr: expect.stringMatching(warning) });
  expect(first.stderr.trimEnd().split("\n")).toHaveLength(1);
  expect(await caxton(...args)).toEqual({ ...first, stderr: "" });
});

test("REST announces a deprecated value in each answer, and logs it once", async () => {
  for (const path of ["actors?status=held", "actors?status=held&pageSize=x"]) {
    const response = await get(path);
    expect(response.ok).toBe(!path.includes("pageSize"));
    expect(Object.fromEntries(response.headers)).toMatchObject({
      deprecation: "@1798243200",
      sunset: "Sun, 26 Dec 2027 00:00:00 GMT",
      "caxton-warning": expect.stringContaining("'held' is deprecated; use 'quarantined'"),
    });
  }
  expect(warningsOf("held")).toHaveLength(1);
  expect((await get("actors?status=quarantined")).headers.has("deprecation")).toBe(false);
});

test("REST, gRPC and OpenAPI announce a deprecated method", async () => {
  const response = await get("agents");
  expect(await response.json()).toEqual({ agents: [] });
  expect(Object.fromEntries(response.headers)).toMatchObject(HEADERS);

  const answered = Promise.withResolvers<unknown>();
  const call = wire.agents.listAgents({ namespace: "" }, answered.resolve);
  const [metadata] = (await once(call, "metadata")) as [Metadata];
  expect(metadata.getMap()).toMatchObject({
    ...HEADERS,
    "caxton-warning": expect.stringContaining("FindAgents"),
  });
  expect(await answered.promise).toBeNull();
  expect(warningsOf("ListAgents")).toHaveLength(1);

  expect(openApi()).toMatchObject({
    paths: {
      "/api/v1/agents": {
        get: { deprecated: true, description: expect.stringContaining("2031-02-03") },
      },
    },
  });
});

test("a deprecated stream keeps its other metadata", async () => {
  const stream = wire.messages.subscribeMessages(SubscribeMessagesRequest.create());
  const [metadata] = (await once(stream, "metadata")) as [Metadata];
  stream.on("error", () => undefined).cancel();
  expect(metadata.getMap()).toMatchObject({
    ...HEADERS,
    "caxton-resume-token": expect.any(String),
  });
});
