/** Every benchmark runs, verifies what it measured and says so; how fast is nobody's business here. */
import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, test, vi } from "vitest";
import { measureCaxton } from "../../bench/scenarios/tasks.ts";
import { withCaxtonCounters } from "../../bench/harness/caxton-counters.ts";
import type { Report } from "../../bench/harness/report.ts";
import { LAUNCHER } from "../../bench/harness/server-process.ts";
import { measureCounters } from "../../bench/scenarios/peer-restate.ts";
import { guestShares } from "../../bench/harness/guest-shares.ts";
import { measureProgram, withCaxtonPrograms } from "../../bench/scenarios/peer-workerd.ts";

const MAIN = join(import.meta.dirname, "../../bench/main.ts");
const run = promisify(execFile);

const directory = mkdtempSync(join(tmpdir(), "caxton-bench-test-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function bench(...args: string[]): Promise<Report> {
  const all = ["--no-warnings", MAIN, ...args, "--json", "--directory", directory];
  const { stdout } = await run(process.execPath, all);
  const lines = stdout.trimEnd().split("\n");
  return JSON.parse(lines.at(-1)!) as Report;
}

function expectFigures(report: Report, names: readonly string[]): void {
  for (const name of names) expect(report.figures[name], name).toBeGreaterThan(0);
}

const RING = ["--seconds", "0.4", "--in-flight", "50"];

test("a ring is killed, reopened and found complete", async () => {
  const report = await bench("tell-durable", ...RING, "--actors", "20");
  expect(report.scenario).toBe("tell-durable");
  expectFigures(report, ["messages_per_second", "p50_ms", "p99_ms", "cpu_us_per_message"]);
  expect(report.figures["verified_actors"]).toBe(20);
  expect(report.figures["verified_messages"]).toBeGreaterThan(50);
  expect(report.ratios["of_hot_loop"]).toBeGreaterThan(0);
  expect(report.environment["fsync_4kb_p50_ms"]).toBeGreaterThan(0);
});

test("chains of messages at half load all end", async () => {
  const report = await bench("tell-half-load", ...RING, "--actors", "20");
  expectFigures(report, ["capacity_messages_per_second", "messages_per_second", "p99_ms"]);
});

test("what a plain NATS client publishes is counted when it is handled", async () => {
  const sizes = ["--messages", "2000", "--payload-bytes", "100", "--seconds", "0.2"];
  const report = await bench("native", ...sizes, "--storage", "jetstream");
  expectFigures(report, ["handled_per_second", "acked_handled_per_second"]);
  expectFigures(report, ["ask_p50_ms", "asks_per_second_at_64"]);
  // 2,000 to warm up, 2,000 plain, 500 of which each is acknowledged.
  expect(report.figures["verified_messages"]).toBe(4500);
  for (const who of ["publisher", "nats_server", "caxton", "caxton_main_thread"]) {
    expect(report.figures[`${who}_cpu_us_per_message`]).toBeGreaterThanOrEqual(0);
  }
  await expect(bench("native", ...sizes)).rejects.toThrow(/need --storage/);
});

test("a ring on three nats-servers is killed, reopened and found complete", async () => {
  const storage = ["--storage", "jetstream-fast", "--replicas", "3"];
  const report = await bench("tell-durable", ...RING, "--actors", "20", ...storage);
  expectFigures(report, ["messages_per_second", "verified_messages"]);
  expect(report.environment["storage"]).toBe("jetstream-fast");
  expect(report.environment["replicas"]).toBe(3);
  await expect(bench("tell-durable", "--replicas", "3")).rejects.toThrow(/needs --storage/);
});

test("the leader of the log is killed, and what was acknowledged is there once", async () => {
  const report = await bench("failover-nats", "--rounds", "1");
  for (const place of ["apart", "connected"]) {
    expectFigures(report, [`${place}_caxton_ack_p50_ms`, `${place}_nats_ack_max_ms`]);
    expect(report.ratios[`${place}_caxton_to_floor`]).toBeGreaterThan(0);
  }
  expectFigures(report, ["verified_messages", "verified_nats_messages"]);
  expect(report.environment["storage"]).toBe("jetstream-fast");
});

test("a ring without a log counts what it did, on one core and on two", async () => {
  const sizes = ["--seconds", "0.5", "--in-flight", "50", "--actors", "2"];
  const report = await bench("throughput-cores", "--durability", "ephemeral", ...sizes);
  for (const cores of [1, 2]) {
    const names = ["messages_per_second", "p50_ms", "p99_ms", "verified_messages"];
    expectFigures(
      report,
      names.map((name) => `ephemeral_${name}_on_${cores}`),
    );
    expect(report.figures[`ephemeral_verified_actors_on_${cores}`]).toBe(2);
  }
  expect(report.ratios["ephemeral_2_to_1"]).toBeGreaterThan(0);
});

test("asks are measured beside what they can't do without", async () => {
  const report = await bench("invoke", "--seconds", "1");
  expectFigures(report, ["p50_ms", "p99_ms", "echo_p50_ms", "commit_p50_ms", "p99_ms_at_64"]);
  expect(report.figures).toHaveProperty("overhead_p50_ms");
  expect(report.ratios["of_echo_and_commit"]).toBeGreaterThan(0);
});

test("the client library is measured beside an echo, messages between actors and an earlier release", async () => {
  const report = await bench("door", "--seconds", "1", "--rounds", "1", "--actors", "50");
  expectFigures(report, ["sends_per_second", "asks_cpu_us", "invoke_before_per_second"]);
  expect(report.ratios["sends_of_tell_durable"]).toBeGreaterThan(0);
});

test("REST is measured beside a bare HTTP server, gRPC and the kernel alone", async () => {
  const report = await bench("rest", "--seconds", "0.3");
  const sides = ["ask", "bare_ask", "status", "bare_status"];
  expectFigures(
    report,
    [...sides, "grpc_ask", "kernel_ask"].map((side) => `${side}_p50_ms`),
  );
  expectFigures(
    report,
    sides.map((side) => `${side}_per_second_at_64`),
  );
  expect(report.figures).toHaveProperty("overhead_p50_ms");
  expect(report.ratios["ask_rate_of_bare"]).toBeGreaterThan(0);
});

test("the limits of the machine are measured one by one", async () => {
  const report = await bench("limits", "--seconds", "1");
  const perSecond = ["append_16kb", "append_256kb", "wasm_calls", "hot_loop_durable_messages"];
  expectFigures(report, [...perSecond.map((name) => `${name}_per_second`), "echo_p50_ms"]);
});

test("live actors are counted against the server's memory", async () => {
  const report = await bench("density", "--small", "200", "--js", "0");
  expectFigures(report, ["actors_per_gb_small", "rss_small_mb", "rss_base_mb"]);
  expect(report.figures["verified_small_actors"]).toBe(200);
});

test("a chat is measured live, passivated and in plain Node.js", async () => {
  const sizes = ["--actors", "10", "--messages", "2", "--idle-seconds", "0", "--before", ""];
  const report = await bench("real-agents", "--agents", "agents", ...sizes);
  expectFigures(report, [
    "agents_cpu_ms_per_message",
    "agents_process_mb",
    "agents_verified_wakes",
  ]);
  expect(report.figures["agents_plain_verified_messages"]).toBe(20);
});

test("a client library is measured with and without the stream", async () => {
  vi.stubEnv("CLIENTS", "go");
  const report = await bench("clients", "--seconds", "0.4").finally(() => vi.unstubAllEnvs());
  expectFigures(report, ["go_stream_per_second", "go_single_per_second"]);
});

test("a search of vectors is measured beside a loop", async () => {
  expectFigures(await bench("retrieval", "--seconds", "0.4"), [
    "loop_cpu_ms",
    "list_cpu_ms",
    "matrix_cpu_ms",
  ]);
});

test("JavaScript in an actor is measured beside the bare interpreter", async () => {
  const report = await bench("interpreter", "--seconds", "0.2");
  expectFigures(report, ["calls_actor_ms", "json_bare_ms", "promises_actor_ms"]);
});

test("asks at once are measured beside asks in groups", async () => {
  const report = await bench("fan-out", "--asks", "200", "--rounds", "1", "--before", "");
  expectFigures(report, ["grouped_cpu_ms", "at_once_cpu_ms"]);
});

test("large contents come back whole, and a neighbour is measured beside them", async () => {
  const sizes = ["--small", "1", "--large", "2", "--rounds", "2"];
  const report = await bench("large-contents", ...sizes, "--seconds", "1");
  expectFigures(report, ["small_mean_ms", "large_peak_mb", "large_beside_p99_ms"]);
  expect(report.ratios["neighbour_p99_beside_large"]).toBeGreaterThan(0);
});

test("an agent with a model's SDK is measured in time, fuel and bytes", async () => {
  const report = await bench("sizing", "--kinds", "model", "--scale", "0.1");
  const perMessage = ["cpu_us", "fuel", "log_bytes"].map((name) => `model_${name}_per_message`);
  expectFigures(report, [...perMessage, "model_stored_bytes_per_actor", "model_empty_node_mb"]);
});

test("actors come back from the store, one at a time", async () => {
  const report = await bench("activate", "--small", "100", "--js", "0", "--seconds", "1");
  expectFigures(report, ["small_ask_p50_us", "small_ask_live_p50_us"]);
  expectFigures(report, ["verified_small_activations"]);
});

test("a killed server answers for every partition, then for every actor", async () => {
  const sizes = ["--actors", "300", "--turns", "3", "--tail-turns", "60000"];
  const report = await bench("recover", ...sizes);
  expectFigures(report, ["ready_seconds", "all_exact_seconds", "replayed_turns_per_second"]);
  expect(report.figures["verified_partitions"]).toBe(16);
  expect(report.figures["verified_actors"]).toBe(300);
  expect(report.figures["replayed_turns"]).toBeGreaterThanOrEqual(20_000);
});

const SLEEPERS = ["sleepers", "--many", "300", "--interval-ms", "250", "--rounds", "2"];

test("compares many sleepers with few", async () => {
  const report = await bench(...SLEEPERS, "--few", "30", "--kind", "timers", "--split", "32");
  expect(report.figures).toMatchObject({ few_verified_sleepers: 30, many_verified_sleepers: 300 });
  for (const name of ["idle_pss_mb", "written_bytes_per_round", "archived_bytes_per_round"]) {
    expect(report.ratios[name], name).toBeGreaterThan(0);
  }
  expectFigures(report, ["many_ask_max_ms", "many_wake_p99_ms", "many_deploy_ms"]);
  expectFigures(report, ["many_sleeping_actors", "many_filling_peak_pss_mb", "many_split_seconds"]);
  expect(Object.keys(report.ratios).filter((name) => name.includes("sleep"))).toEqual([]);
});

test("fails if the sleepers stay awake", async () => {
  const flags = ["--many", "1000", "--few", "0", "--interval-ms", "250"];
  const awake = bench("sleepers", ...flags, "--set", "cluster.versionMax=8");
  await expect(awake).rejects.toThrow(/only 0 of 1000 actors sleep/);
});

test("measures expiring actors, agents and deployments", async () => {
  const churn = ["--seconds", "3", "--expire-ms", "1000", "--keep-ms", "0"];
  const sizes = ["--agents", "2", "--deployments", "2", "--actors", "20"];
  const report = await bench("growth", ...churn, ...sizes, "--interval-ms", "250");
  const counts = { expired_actors: 600, verified_agents: 2, verified_deployments: 2 };
  expect(report.figures).toMatchObject(counts);
  expectFigures(report, ["churn_disk_bytes_quarter_4", "deployments_many_idle_pss_mb"]);
});

test("verifies the backlog of sleepers after a kill and a takeover", async () => {
  const flags = [...SLEEPERS, "--few", "0", "--kind", "backlog", "--kill", "--takeover"];
  const report = await bench(...flags, "--no-archive", "--storage", "jetstream-fast");
  expectFigures(report, ["many_start_after_kill_seconds", "many_takeover_ms"]);
  expect(report.figures["many_verified_sleepers"]).toBe(300);
  await expect(bench(...flags)).rejects.toThrow(/needs --storage/);
});

test("the agents of a cancelled job stop, and their last call is measured", async () => {
  const report = await bench("cancellation", "--rounds", "2", "--replicas", "1");
  expectFigures(report, ["answer_p50_ms"]);
  expect(report.ratios["last_call_to_answer"]).toEqual(expect.any(Number));
});

test("measures what standbys read, and a takeover", async () => {
  const flags = ["--actors", "300", "--interval-ms", "250", "--rounds", "4"];
  const report = await bench("standbys", ...flags, "--storage", "jetstream-fast");
  expectFigures(report, ["read_bytes_per_round", "written_bytes_per_round", "takeover_ms"]);
  expect(report.figures["verified_actors"]).toBe(300);
});

test("measures an idle cluster beside another one", async () => {
  const flags = ["--partitions", "4", "--settle-seconds", "0", "--seconds", "3"];
  const report = await bench("idle-cluster", ...flags, "--before", LAUNCHER);
  expectFigures(report, ["nodes_cpu_percent", "nats_cpu_percent", "before_cpu_percent"]);
  expect(report.ratios["to_before"]).toBeGreaterThan(0);
});

test("our side of a comparison with a peer, which is fetched for that alone", async () => {
  const options = { directory, seconds: 0.05, nats: [], say: () => {} };
  const data = join(directory, "counters");
  const { figures, configuration } = await withCaxtonCounters(data, (server) =>
    measureCounters(server, options),
  );
  rmSync(data, { recursive: true });
  expect(configuration).toContain("partitions.count=16");
  expect(figures["ask_p50_ms_at_64"]).toBeGreaterThan(0);
  expect(figures["batched_asks_per_second_best"]).toBeGreaterThan(0);
  expect(figures["sends_per_second_best"]).toBeGreaterThan(0);
  expect(figures["verified_sends"]).toBeGreaterThan(5000);
});

test("our side of the comparison with Durable Objects", async () => {
  const data = join(directory, "programs");
  const options = { actors: 2, warmUps: 0, rounds: 1, say: () => {} };
  await withCaxtonPrograms(data, async (caxton, folder) => {
    const shares = await guestShares(folder, "chat", 2);
    expect(Math.min(shares.author, shares.runtime)).toBeGreaterThan(0.1);
    const counter = await measureProgram({ caxton }, "counter", options);
    expect(counter["caxton_turns"]).toBe(1);
    const chat = await measureProgram({ caxton }, "chat", options);
    for (const name of ["main_thread_ms", "worker_ms", "gateway_ms", "fuel", "log_bytes"])
      expect(chat[`caxton_${name}`], name).toBeGreaterThan(0);
    const stream = await measureProgram({ caxton }, "stream", options);
    expect(stream["caxton_turns"]).toBeGreaterThan(chat["caxton_turns"]!);
    expect(stream["caxton_late_p99_ms"]).toBeGreaterThan(0);
  });
  rmSync(data, { recursive: true });
});

test("our side of the comparison of tasks", async () => {
  const options = {
    directory: join(directory, "tasks"),
    cache: "",
    nats: [],
    seconds: 0.05,
    say: () => {},
  };
  const { figures, ratios } = await measureCaxton({ ...options, waiting: 205, waitingActors: 20 });
  for (const name of ["caxton_per_second_best", "backlog_per_second_best", "drained_per_second"])
    expect(figures[name]).toBeGreaterThan(0);
  for (const name of ["tasks_beside_backlog", "ask_p99_beside_backlog"])
    expect(ratios[name]).toBeGreaterThan(0);
});

test("half of what a server can do, for a while", async () => {
  const report = await bench("soak", "--seconds", "3", "--actors", "50");
  expectFigures(report, ["capacity_turns_per_second", "asks_per_second", "p99_last_ms"]);
  expectFigures(report, ["disk_bytes_max", "verified_messages"]);
  expect(report.figures).toHaveProperty("rss_growth_percent");
  expect(report.ratios["p99_drift_ratio"]).toBeGreaterThan(0);
});

test("past variables are right, and a search finds its actors", async () => {
  const report = await bench("history", "--turns", "200", "--actors", "50");
  expectFigures(report, ["variables_max_ms", "find_seconds", "ask_p99_ms_during_find"]);
});

test("upgraded actors have their counts and histories", async () => {
  const report = await bench("upgrade", "--sizes", "10", "100", "--rounds", "1", "--actors", "50");
  expectFigures(report, ["upgrade_max_ms_at_100_kb", "all_upgraded_seconds", "ask_p99_ms_during"]);
  expect(report.figures).toMatchObject({ client_errors: 0, verified_actors: 50 });
});

test("nothing is left behind, and memory passes for no disk", async () => {
  expect(readdirSync(directory)).toEqual([]);
  const inMemory = run(process.execPath, [MAIN, "limits", "--directory", "/dev/shm"]);
  await expect(inMemory).rejects.toThrow(/no disk/);
});
