/** Deploys files through the command line, whose bundler needs a newer Node.js than the program may have. */
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import type { ConnectOptions } from "../client-ts/index.ts";
import { errorOf, spawnCaxton } from "./command.ts";

export interface SpawnOptions {
  /** Default: from the manifest or the file name. */
  readonly name?: string;
  readonly namespace?: string;
  /** Path of a manifest for a single file. */
  readonly manifest?: string;
  /** Drops the memory of existing actors if the code has changed. */
  readonly resetMemory?: boolean;
}

export interface SpawnedAgent {
  /** `namespace/name`. Append `/` and a key for the address of an actor. */
  readonly address: string;
  readonly version: string;
  /** False if this version was deployed already. */
  readonly changed: boolean;
}

export async function deployFiles(
  path: string | URL,
  options: SpawnOptions,
  { endpoint, token, ca, cert, key, tlsName }: ConnectOptions & { readonly endpoint: string },
): Promise<SpawnedAgent> {
  const args = ["agent", "deploy", "--output=json", `--endpoint=${endpoint}`];
  for (const name of ["name", "namespace", "manifest"] as const) {
    if (options[name] !== undefined) args.push(`--${name}=${options[name]}`);
  }
  if (options.resetMemory === true) args.push("--reset-memory");
  args.push("--", path instanceof URL ? fileURLToPath(path) : path);
  const folder = await mkdtemp(join(tmpdir(), "caxton-embedded-"));
  try {
    const fileWith = async (name: string, pem: string | undefined): Promise<string | undefined> => {
      if (pem !== undefined) await writeFile(join(folder, name), pem, { mode: 0o600 });
      return pem && join(folder, name);
    };
    const env = {
      CAXTON_TOKEN: typeof token === "function" ? await token() : token,
      CAXTON_TOKEN_FILE: undefined,
      CAXTON_TLS_NAME: tlsName,
      CAXTON_CA_FILE: await fileWith("ca.pem", ca),
      CAXTON_CERT_FILE: await fileWith("cert.pem", cert),
      CAXTON_KEY_FILE: await fileWith("key.pem", key),
    };
    const child = spawnCaxton(args, env);
    const [output, errors] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, "close"),
    ]);
    if (child.exitCode !== 0) throw errorOf(errors, endpoint);
    const { agent, changed = false } = JSON.parse(output) as {
      agent: { namespace: string; name: string; version: string };
      changed?: boolean;
    };
    return { address: `${agent.namespace}/${agent.name}`, version: agent.version, changed };
  } finally {
    await rm(folder, { recursive: true });
  }
}
