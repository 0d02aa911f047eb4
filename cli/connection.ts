/** Connects to the server or the cluster that the common options name, or else the context. */
import { statSync } from "node:fs";
import { type Command, Option } from "commander";
import type { CaxtonClient, ConnectOptions } from "../sdk/client-ts/index.ts";
import { ensureError } from "../src/base/errors.ts";
import {
  type Context,
  contextNamed,
  isServerOf,
  readContexts,
  type Settings,
} from "./login/contexts.ts";
import { freshToken } from "./login/fresh-token.ts";
import { textOf } from "./text-file.ts";
import { UsageError } from "./usage-error.ts";

export const ENDPOINT_DEFAULT = "127.0.0.1:50051";

export interface ConnectionOptions extends Settings {
  readonly context?: string;
  readonly token?: ConnectOptions["token"];
}

export function withConnection(program: Command): Command {
  const endpoint = `address of the server, or those of several nodes with commas between them; https://host:port for TLS; without a context, ${ENDPOINT_DEFAULT}`;
  const token = "your token; other users of the machine can see it, so better name a file";
  const tlsName = "name in the certificate of the server, if it is not that of the endpoint";
  return program
    .addOption(option("--endpoint <host:port>", endpoint, "CAXTON_ENDPOINT"))
    .addOption(option("--token-file <file>", "file with your token", "CAXTON_TOKEN_FILE"))
    .addOption(option("--token <token>", token, "CAXTON_TOKEN").conflicts("tokenFile"))
    .addOption(option("--ca-file <file>", "certificates to trust, PEM", "CAXTON_CA_FILE"))
    .addOption(option("--tls-name <name>", tlsName, "CAXTON_TLS_NAME"))
    .addOption(option("--cert-file <file>", "your client certificate, PEM", "CAXTON_CERT_FILE"))
    .addOption(
      option("--key-file <file>", "key of your client certificate, PEM", "CAXTON_KEY_FILE"),
    )
    .addOption(
      option("--context <name>", "context to use instead of the current one", "CAXTON_CONTEXT"),
    );
}

/** Ignores an empty variable, which container tools pass if it has no value. */
function option(flags: string, description: string, variable: string): Option {
  const created = new Option(flags, description);
  return process.env[variable] === "" ? created : created.env(variable);
}

/** Returns the context with its name. A context is never used for another endpoint than its own. */
export function selectedContext({
  context: named,
  endpoint,
}: ConnectionOptions): [string, Context] | undefined {
  const contexts = readContexts();
  const name = named ?? contexts.current;
  if (name === undefined) return undefined;
  const context = contextNamed(contexts, name);
  if (endpoint === undefined || isServerOf(context, endpoint)) return [name, context];
  if (named === undefined) return undefined;
  const text = `The context "${name}" is for ${context.endpoint}, but --endpoint or CAXTON_ENDPOINT names ${endpoint}.`;
  throw new UsageError(text, "Leave out one of the two.");
}

/** Options and variables win over the context. If they have any credentials, those of the context are not used. */
export async function connectTo(
  options: ConnectionOptions,
  timeoutMs: number,
): Promise<CaxtonClient> {
  const selected = selectedContext(options);
  if (selected === undefined) return connectWith(options, timeoutMs);
  const [name, context] = selected;
  const {
    endpoint = context.endpoint,
    caFile = context.caFile,
    tlsName = context.tlsName,
  } = options;
  const hasOwn =
    (options.token ?? options.tokenFile ?? options.certFile ?? options.keyFile) !== undefined;
  const token = context.login && freshToken(name, context, context.login);
  return connectWith(
    { ...(hasOwn ? options : { ...context, token }), endpoint, caFile, tlsName },
    timeoutMs,
  );
}

/** Makes a single attempt for each call. The exit code shows the caller whether a retry may help. */
export async function connectWith(
  settings: ConnectionOptions,
  timeoutMs: number,
): Promise<CaxtonClient> {
  const {
    endpoint = ENDPOINT_DEFAULT,
    token,
    tokenFile,
    caFile,
    certFile,
    keyFile,
    tlsName,
  } = settings;
  // Loads the client library only when a command runs. Help and completion do not need the library, and start in half
  // the time.
  const { connect } = await import("../sdk/client-ts/index.ts");
  const [ca, cert, key] = [caFile, certFile, keyFile].map((file) =>
    file === undefined ? undefined : textOf(file),
  );
  const options = {
    token: tokenFile === undefined ? token : tokenIn(tokenFile),
    ca,
    cert,
    key,
    tlsName,
  };
  try {
    // Calls the first node of the list while it works. So commands about a single node all show the same node.
    return connect({ endpoint, inOrder: true, ...options, timeoutMs, attemptsMax: 1 });
  } catch (error) {
    throw new UsageError(ensureError(error).message);
  }
}

const TOKEN = /^[ -~]+$/;

/** A regular file is read for each call, because its token may be replaced before it expires. While it has none, the last one counts. */
export function tokenIn(file: string): ConnectOptions["token"] {
  let token = textOf(file).trim();
  // `connect` refuses a malformed token only if it is a string.
  if ((token !== "" && !TOKEN.test(token)) || !statSync(file).isFile()) return token;
  return () => {
    try {
      const now = textOf(file).trim();
      if (TOKEN.test(now)) token = now;
    } catch {
      // The file is deleted, or about to be replaced.
    }
    return token;
  };
}
