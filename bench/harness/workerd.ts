/** Runs a worker with the Durable Objects of its class `Programs` on workerd, with SQLite on the disk. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { build } from "esbuild";
import { endsWithUs } from "./at-exit.ts";
import { onServerCores } from "./pinning.ts";

/** The worker may call only this machine. */
const CONFIG = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "programs", worker = .programs),
    (name = "objects", disk = (path = "objects", writable = true)),
    (name = "internet", network = (allow = ["local"])),
  ],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "programs")],
);
const programs :Workerd.Worker = (
  compatibilityDate = "2026-12-01",
  modules = [(name = "worker.js", esModule = embed "worker.js")],
  bindings = [(name = "OBJECTS", durableObjectNamespace = "Programs")],
  durableObjectNamespaces = [(className = "Programs", uniqueKey = "programs", enableSql = true)],
  durableObjectStorage = (localDisk = "objects"),
);
`;

/** `packages` is the folder whose node_modules has workerd. */
export async function withWorkerd<T>(
  { worker, directory, packages }: Record<"worker" | "directory" | "packages", string>,
  work: (server: { readonly url: string; readonly pid: number }) => Promise<T>,
): Promise<T> {
  await mkdir(join(directory, "objects"), { recursive: true });
  await writeFile(join(directory, "config.capnp"), CONFIG);
  const outfile = join(directory, "worker.js");
  await build({ entryPoints: [worker], outfile, bundle: true, format: "esm" });
  const workerd = createRequire(join(packages, "package.json"))("workerd") as { default: string };
  // The control messages name the port.
  const command = [workerd.default, "serve", "config.capnp", "--control-fd=1"];
  const [program, ...args] = onServerCores(command);
  const child = spawn(program!, args, { cwd: directory, stdio: ["ignore", "pipe", "inherit"] });
  const ended = endsWithUs(child);
  try {
    const failed = ended.then(() => Promise.reject(new Error("workerd has ended")));
    const listening = once(createInterface(child.stdout), "line") as Promise<[string]>;
    const [line] = await Promise.race([listening, failed]);
    const { port } = JSON.parse(line) as { port: number };
    return await work({ url: `http://127.0.0.1:${port}/`, pid: child.pid! });
  } finally {
    child.kill("SIGKILL");
    await ended;
  }
}
