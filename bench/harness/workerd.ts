/** Runs a worker with the Durable Objects of its class `Programs` on workerd, with SQLite on the disk. */
import { mkdir, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { build } from "esbuild";
import { withProgram } from "./child.ts";

/** The worker may call only this machine. */
const CONFIG = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "programs", worker = .programs),
    (name = "objects", disk = (writable = true)),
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
  const objects = `--directory-path=objects=${join(directory, "objects")}`;
  const config = join(directory, "config.capnp");
  // The first control message names the port.
  return withProgram(
    [workerd.default, "serve", config, objects, "--control-fd=1"],
    ({ ready, pid }) => {
      const { port } = JSON.parse(ready) as { port: number };
      return work({ url: `http://127.0.0.1:${port}/`, pid });
    },
  );
}
