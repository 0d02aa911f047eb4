/** Connects to the server or the cluster that the common options name. */
import { readFileSync } from "node:fs";
import { type Command, Option } from "commander";
import type { CaxtonClient } from "../sdk/client-ts/index.ts";
import { ensureError } from "../src/base/errors.ts";
import { UsageError } from "./usage-error.ts";

const ENDPOINT_DEFAULT = "127.0.0.1:50051";

export interface ConnectionOptions {
  readonly endpoint: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly caFile?: string;
  readonly tlsName?: string;
}

export function withConnection(program: Command): Command {
  const endpoint =
    "address of the server, or those of several nodes with commas between them; https://host:port for TLS";
  const token = "your token; other users of the machine can see it, so better name a file";
  const tlsName = "name in the certificate of the server, if it is not that of the endpoint";
  return program
    .addOption(
      option("--endpoint <host:port>", endpoint, "CAXTON_ENDPOINT").default(ENDPOINT_DEFAULT),
    )
    .addOption(option("--token-file <file>", "file with your token", "CAXTON_TOKEN_FILE"))
    .addOption(option("--token <token>", token, "CAXTON_TOKEN").conflicts("tokenFile"))
    .addOption(option("--ca-file <file>", "certificates to trust, PEM", "CAXTON_CA_FILE"))
    .addOption(option("--tls-name <name>", tlsName, "CAXTON_TLS_NAME"));
}

/** Ignores an empty variable, which container tools pass if it has no value. */
function option(flags: string, description: string, variable: string): Option {
  const created = new Option(flags, description);
  return process.env[variable] === "" ? created : created.env(variable);
}

/** Makes a single attempt for each call. The exit code shows the caller whether a retry may help. */
export async function connectTo(
  { endpoint, token, tokenFile, caFile, tlsName }: ConnectionOptions,
  timeoutMs: number,
): Promise<CaxtonClient> {
  // Loads the client library only when a command runs. Help and completion do not need the library, and start in half
  // the time.
  const { connect } = await import("../sdk/client-ts/index.ts");
  const options = {
    token: tokenFile === undefined ? token : textOf(tokenFile).trim(),
    ca: caFile === undefined ? undefined : textOf(caFile),
    tlsName,
  };
  try {
    // Calls the first node of the list while it works. So commands about a single node all show the same node.
    return connect({ endpoint, inOrder: true, ...options, timeoutMs, attemptsMax: 1 });
  } catch (error) {
    throw new UsageError(ensureError(error).message);
  }
}

function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    throw new UsageError(`Can't read ${file}: ${ensureError(error).message}`);
  }
}
