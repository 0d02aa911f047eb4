/** Entry point of `caxton server`: start, signals and exit codes. */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { enterCgroup } from "./base/cgroup/node-cgroup.ts";
import type { Config } from "./base/config/config-schema.ts";
import { ensureError } from "./base/errors.ts";
import { EXIT } from "./base/exit-codes.ts";
import { failureOf } from "./base/failure-text.ts";
import { collectWhenIdle } from "./base/idle-collection.ts";
import { hostPort } from "./base/host-port.ts";
import { LiveConfig } from "./base/config/live-config.ts";
import { createLogger, flushed, type Logger } from "./base/log/log.ts";
import { RecentLog } from "./base/log/recent-log.ts";
import { stopRequest } from "./base/stop-request.ts";
import {
  containerDefaults,
  endWithFailure,
  prepareContainer,
  serverCommand,
  type ServerOptions,
} from "./commands/index.ts";
import {
  feedWatchdog,
  notifyServiceManager,
  type RunningServer,
  startServer,
  withoutStartTimeout,
} from "./node/index.ts";

// Ignores write errors, because a full disk or a closed pipe must not end the node. Only output is lost.
for (const output of [process.stdout, process.stderr]) output.on("error", () => undefined);
await serverCommand().action(run).parseAsync();

async function run(options: ServerOptions): Promise<void> {
  if (options.daemon === true) refuseDaemon();
  try {
    const { config: file, insecure = false } = options;
    const sources = { file, env: process.env, sets: setsOf(options), insecure };
    const defaults = options.inContainer === true ? containerDefaults(sources) : {};
    const live = new LiveConfig({ ...sources, defaults });
    const config = live.current;
    const recentLog = new RecentLog();
    const log = createLogger(config.log, recentLog);
    if (options.inContainer === true) prepareContainer(config, process.env, log);
    enterCgroup(live, log);
    const starting = startServer(live, log, recentLog);
    const stop = stopOnce(starting, log, options.portsFile);
    process.on("SIGHUP", () => void reload(live, log));
    process.on("SIGTERM", stop).on("SIGINT", stop);
    if (options.stopOnEof === true) process.stdin.once("end", () => stop("EOF")).resume();
    const server = await starting;
    if (!(await withoutStartTimeout(server.caughtUp, log))) return;
    if (options.portsFile !== undefined) writePortsFile(options.portsFile, server);
    announce(server, config);
    await notifyServiceManager("READY=1", log);
    feedWatchdog(log);
    collectWhenIdle();
  } catch (error) {
    endWithFailure(error);
  }
}

function setsOf({ storage, set = [] }: ServerOptions): readonly string[] {
  return storage === undefined ? set : [`storage.engine=${storage}`, ...set];
}

function refuseDaemon(): never {
  const fix = "run the node with systemd (deploy/systemd/caxton.service) or in a container";
  process.stderr.write(`error: --daemon is not supported\n  fix: ${fix}\n`);
  process.exit(EXIT.usage);
}

/** Reloads the configuration. Keeps the current configuration if the new one is invalid. */
async function reload(live: LiveConfig, log: Logger): Promise<void> {
  await notifyServiceManager("RELOADING=1", log);
  try {
    log.info(live.reload(), "reloaded configuration");
  } catch (error) {
    log.error(failureOf(ensureError(error)), "configuration not reloaded");
  }
  await notifyServiceManager("READY=1", log);
}

/** Prints that the node now accepts work. The node writes nothing else to standard output. */
function announce(server: RunningServer, { node, api }: Config): void {
  const grpc = `grpc=${hostPort(api.grpc.host, server.grpcPort)}`;
  const http = `http=${hostPort(api.http.host, server.httpPort)}`;
  const rest = `rest=${hostPort(api.rest.host, server.restPort)}`;
  // A line of its own, because programs parse the first one.
  const page = server.consoleUrl === undefined ? "" : `caxton console ${server.consoleUrl}\n`;
  process.stdout.write(`caxton ready node=${node.id} ${grpc} ${http} ${rest}\n${page}`);
}

/** Writes the open ports to a temporary file and then renames it, so that readers never see an incomplete file. */
function writePortsFile(file: string, server: RunningServer): void {
  const { grpcPort, httpPort, restPort, consolePort } = server;
  const text = JSON.stringify({ pid: process.pid, grpcPort, httpPort, restPort, consolePort });
  writeFileSync(`${file}.tmp`, `${text}\n`);
  renameSync(`${file}.tmp`, file);
}

/** Returns a function that stops the node cleanly. If that function is called again, it ends the process at once. */
function stopOnce(
  starting: Promise<RunningServer>,
  log: Logger,
  portsFile: string | undefined,
): (why: string) => void {
  let isStopping = false;
  return (why) => {
    if (isStopping) process.exit(EXIT.failure);
    isStopping = true;
    stopRequest.abort();
    log.info({ why }, "stopping");
    void notifyServiceManager("STOPPING=1", log);
    void stopped(starting).then(async (code) => {
      if (portsFile !== undefined) rmSync(portsFile, { force: true });
      log.info({ code }, "stopped");
      await flushed(log);
      process.exit(code);
    });
  };
}

async function stopped(starting: Promise<RunningServer>): Promise<number> {
  try {
    await (await starting).stop();
    return EXIT.ok;
  } catch {
    // `Lifecycle` has already logged the reason.
    return EXIT.failure;
  }
}
