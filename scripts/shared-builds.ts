/**
 * Builds the deployments of all nodes that tests start, in build processes that stay warm. Each connection has one build.
 * Usage: node scripts/shared-builds.ts SOCKET. It prints a line when it listens, and ends with its standard input.
 */
import { createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { deserialize, serialize } from "node:v8";
import { loadConfig } from "../src/base/config/config.ts";
import { ensureError } from "../src/base/errors.ts";
import { BuildProcesses } from "../src/compile/pipeline/build-processes.ts";
import type { BuildOutcome, BuildRequest } from "../src/compile/pipeline/build.ts";

const USUAL = loadConfig({}).limits;
/** A process is replaced when it has used a tenth of its CPU time limit. With the default limit, a few builds in Python use that much. */
const CPU_MS_MAX = 10 * USUAL.buildCpuMsMax;
/** Each node enforces its own `buildsMax`. */
const BUILDS_MAX = 64;

/** One pool for each set of limits, because some tests lower them. */
const pools = new Map<string, BuildProcesses>();

function build(request: BuildRequest): Promise<BuildOutcome> {
  const { buildCpuMsMax: asked, buildMemoryBytesMax } = request.limits;
  // A test that lowers the CPU limit or sets the memory limit gets the limits that it asked for, so that its processes are replaced as often as a node's.
  const mayRaiseCpu =
    asked >= USUAL.buildCpuMsMax && buildMemoryBytesMax === USUAL.buildMemoryBytesMax;
  const buildCpuMsMax = mayRaiseCpu ? Math.max(asked, CPU_MS_MAX) : asked;
  const limits = { buildsMax: BUILDS_MAX, buildCpuMsMax, buildMemoryBytesMax };
  const key = JSON.stringify(limits);
  return pools.getOrInsertComputed(key, () => new BuildProcesses(limits)).run(request);
}

async function answer(socket: Socket): Promise<Buffer> {
  const bytes = await buffer(socket.iterator({ destroyOnReturn: false }));
  return serialize(await build(deserialize(bytes) as BuildRequest));
}

const server = createServer({ allowHalfOpen: true }, (socket) => {
  // Tests kill nodes, also during their builds.
  socket.on("error", () => socket.destroy());
  void answer(socket)
    .catch((error: unknown) => serialize(ensureError(error)))
    .then((bytes) => socket.end(bytes));
});
server.listen(process.argv[2], () => console.log("listening"));
process.stdin.resume().once("end", () => {
  void Promise.all(pools.values().map((pool) => pool.stop())).then(() => process.exit());
});
