/** Finds out from endpoints where to connect, and whether to use TLS. */
import { isIP } from "node:net";
import { checkServerIdentity, createSecureContext, type SecureContext } from "node:tls";
import {
  type ChannelCredentials,
  type ChannelOptions,
  credentials,
  type VerifyOptions,
} from "@grpc/grpc-js";

/** See `ConnectOptions`. */
export interface Trust {
  readonly ca?: string | undefined;
  readonly tlsName?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface Target {
  /** Host and port. */
  readonly address: string;
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
}

const DEFAULT_PORTS: Readonly<Record<string, string>> = { "http:": "80", "https:": "443" };
const URL_START = /^https?:\/\//i;
/** A host name, an IPv4 address or an IPv6 address in brackets, and a port. */
const HOST_PORT = /^(\[[^\s[\]]+\]|[^\s:/[\]]+):\d{1,5}$/;
/** Endpoints on this machine, which a proxy of `https_proxy` could not reach. */
const LOOPBACK = /^(https?:\/\/)?(localhost|127(\.\d+){3}|\[::1\])([:/]|$)/i;

/** Returns the endpoints of a list, or of a text with commas between them. Throws an error if the list has a mistake. */
export function endpointsOf(endpoint: string | readonly string[]): readonly string[] {
  const endpoints = [endpoint].flat().flatMap((text) => text.split(",").map((each) => each.trim()));
  if (endpoints.length === 0) throw new Error("The list of endpoints is empty.");
  for (const each of endpoints) {
    if (each === "") {
      throw new Error(`An endpoint is missing in "${endpoints.join(",")}": write host:port.`);
    }
    if (!(URL_START.test(each) ? URL.canParse(each) : HOST_PORT.test(each))) {
      const example = "127.0.0.1:50051, or https://example.org:50051 for TLS";
      throw new Error(`"${each}" is not an endpoint such as ${example}.`);
    }
  }
  const plain = endpoints.find((each) => !usesTls(each));
  const secure = endpoints.find(usesTls);
  if (plain !== undefined && secure !== undefined) {
    throw new Error(
      `${secure} uses TLS, but ${plain} does not: begin all endpoints with https://, or none.`,
    );
  }
  return [...new Set(endpoints)];
}

/** `endpoint` is host:port, or a URL that begins with https:// for TLS. */
export function targetOf(endpoint: string, { tlsName, ...pem }: Trust): Target {
  if ((pem.cert === undefined) !== (pem.key === undefined)) {
    throw new Error("A client certificate needs both the certificate and its key.");
  }
  if (pem.cert !== undefined && !usesTls(endpoint)) {
    throw new Error(`A client certificate needs TLS: begin ${endpoint} with https://.`);
  }
  const direct = LOOPBACK.test(endpoint) ? { "grpc.enable_http_proxy": 0 } : {};
  const plain = { credentials: credentials.createInsecure(), options: direct };
  if (!URL_START.test(endpoint)) return { address: endpoint, ...plain };
  const url = new URL(endpoint);
  const address = `${url.hostname}:${url.port || DEFAULT_PORTS[url.protocol]!}`;
  if (!usesTls(endpoint)) return { address, ...plain };
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  const verify: VerifyOptions = {
    checkServerIdentity: (_, certificate) => checkServerIdentity(tlsName ?? host, certificate),
  };
  const secured =
    pem.ca === undefined && pem.cert === undefined
      ? credentials.createSsl(null, null, null, verify)
      : credentials.createFromSecureContext(contextOf(pem), verify);
  // grpc-js sends the host as the name of the TLS server, and Node.js refuses an IP address there. The name is not used for
  // anything else.
  const options = isIP(host) === 0 ? {} : { "grpc.ssl_target_name_override": "ip-address.invalid" };
  return { address, credentials: secured, options: { ...direct, ...options } };
}

function contextOf({ ca, cert, key }: Trust): SecureContext {
  try {
    // Trusts each certificate of `ca`, also the server's own without its authority, as curl does.
    return createSecureContext({ ca, cert, key, allowPartialTrustChain: ca !== undefined });
  } catch (cause) {
    const text = "The client certificate and its key must be PEM, and belong together";
    throw new Error(`${text}: ${(cause as Error).message}`, { cause });
  }
}

function usesTls(endpoint: string): boolean {
  return /^https:/i.test(endpoint);
}
