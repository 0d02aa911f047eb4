/**
 * Prepares the start of a node in the image of deploy/container. The node listens for other machines there, so it gets a
 * certificate and an operator's token, unless its settings say otherwise.
 */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { accessSync, constants, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { hostname, networkInterfaces, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Config } from "../base/config/config-schema.ts";
import { type ConfigSources, loadConfig } from "../base/config/config.ts";
import { itemsOf } from "../base/config/setting-types.ts";
import { ensureError, invalidConfig } from "../base/errors.ts";
import { hostPort } from "../base/host-port.ts";
import type { Logger } from "../base/log/log.ts";

const VOLUME = "/data";
const CREDENTIALS = `${VOLUME}/credentials`;
const [CERT, KEY, TOKEN] = ["tls.crt", "tls.key", "operator-token"].map(
  (name) => `${CREDENTIALS}/${name}`,
) as [string, string, string];

const ALWAYS = {
  "storage.directory": `${VOLUME}/store`,
};
const WITH_TLS = { "api.tls.cert": CERT, "api.tls.key": KEY };
const WITH_TOKEN = { "api.operatorTokenFile": TOKEN };

/** Returns the image's defaults that fit the operator's settings. */
export function containerDefaults(sources: ConfigSources): Record<string, string> {
  const host = wildcardFor(ownAddresses());
  const usual = { ...ALWAYS, "api.grpc.host": host, "api.rest.host": host, "api.http.host": host };
  const all = { ...usual, ...WITH_TLS, ...WITH_TOKEN };
  const { api, insecure } = loadConfig({ ...sources, defaults: all });
  // An operator who has kept REST on loopback does not want the console beyond it.
  const always = { ...usual, "api.console.host": api.rest.host };
  if (insecure) return always;
  const needsTls = !api.tls.proxy && api.tls.cert === CERT && api.tls.key === KEY;
  const needsToken = sources.env?.["CAXTON_OPERATOR_TOKEN"] === undefined;
  return { ...always, ...(needsTls && WITH_TLS), ...(needsToken && WITH_TOKEN) };
}

/** Returns `::`, which takes IPv4 too, if other machines can reach this one over IPv6 alone. */
export function wildcardFor(addresses: readonly string[]): string {
  const routed = addresses.filter((each) => !/^(127\.|169\.254\.|::1$|fe80:)/.test(each));
  return routed.length > 0 && routed.every((each) => each.includes(":")) ? "::" : "0.0.0.0";
}

function ownAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((all = []) =>
      all.map(({ address }) => address),
    );
  } catch {
    // Some sandboxes refuse the call.
    return [];
  }
}

/** Makes the credentials that the configuration expects in the volume, and tells `caxton` how to reach the node. */
export function prepareContainer(config: Config, env: NodeJS.ProcessEnv, log: Logger): void {
  const { tls, operatorTokenFile, grpc } = config.api;
  const [hasOurCert, hasOurToken] = [tls.cert === CERT, operatorTokenFile === TOKEN];
  if (hasOurCert || hasOurToken) {
    requireWritable(CREDENTIALS);
    const names = [hostname(), ...itemsOf(env["CAXTON_CERTIFICATE_NAMES"] ?? "")];
    makeCredentials(names);
    const copies = [...(hasOurCert ? [CERT] : []), ...(hasOurToken ? [TOKEN] : [])];
    const connect = [
      ...copies.map((file) => `docker cp CONTAINER:${file} . &&`),
      `caxton --endpoint ${tls.cert === undefined ? "" : "https://"}localhost:${grpc.port}`,
      ...(hasOurCert ? ["--ca-file tls.crt"] : []),
      ...(hasOurToken ? ["--token-file operator-token"] : []),
      "health",
    ].join(" ");
    log.info(
      { certificate: tls.cert, operatorTokenFile, connect },
      "kept credentials in the volume",
    );
  }
  requireWritable(tmpdir());
  writeFileSync(join(tmpdir(), "caxton-node.env"), clientVariables(config));
}

function makeCredentials(names: readonly string[]): void {
  try {
    execFileSync("caxton-credentials", [CREDENTIALS, ...names], { stdio: "pipe" });
  } catch (error) {
    const hint = "Check CAXTON_CERTIFICATE_NAMES, and the free space of the volume.";
    throw invalidConfig({ at: CREDENTIALS, message: ensureError(error).message.trim(), hint });
  }
}

function requireWritable(folder: string): void {
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    accessSync(folder, constants.W_OK);
  } catch (error) {
    const user = String(process.geteuid?.());
    const hint = `The container runs as user ${user}. Mount a writable volume at ${VOLUME}, and give it to this user with 'chown -R ${user} FOLDER', or start the container with --user and the folder's owner.`;
    throw invalidConfig({ at: folder, message: ensureError(error).message, hint });
  }
}

/** Returns the lines that deploy/container/caxton.sh reads. */
function clientVariables({ api: { tls, grpc, operatorTokenFile } }: Config): string {
  const host = { "0.0.0.0": "127.0.0.1", "::": "::1" }[grpc.host] ?? grpc.host;
  const variables = {
    CAXTON_ENDPOINT: `${tls.cert === undefined ? "" : "https://"}${hostPort(host, grpc.port)}`,
    ...(tls.cert !== undefined && {
      CAXTON_CA_FILE: resolve(tls.cert),
      CAXTON_TLS_NAME: nameIn(tls.cert),
    }),
    ...(operatorTokenFile !== undefined && { CAXTON_TOKEN_FILE: resolve(operatorTokenFile) }),
  };
  return Object.entries(variables)
    .map(([name, value]) => `${name}=${value}\n`)
    .join("");
}

/** Returns a name for which the certificate is valid. The operator's certificate need not be valid for localhost. */
function nameIn(file: string): string {
  try {
    const { subjectAltName = "", subject } = new X509Certificate(readFileSync(file));
    const found = /(?:DNS|IP Address):([^,]+)/.exec(subjectAltName) ?? /^CN=(.+)$/m.exec(subject);
    return found?.[1]?.replace("*", "node") ?? "";
  } catch {
    // The node reports the file when it opens its listeners.
    return "";
  }
}
