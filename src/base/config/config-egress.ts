/** The settings below egress: how agents call HTTP servers outside. */
import { isIP } from "node:net";
import * as z from "zod";
import { DAY_MS, MIB } from "../quantities/units.ts";
import { count, itemsOf, filePath } from "./setting-types.ts";

/** Environment variables with this prefix are secrets that manifests may use. */
export const SECRET_VARIABLE_PREFIX = "CAXTON_SECRET_";

/** A range of IP addresses, such as 10.0.0.0/8. */
export interface Network {
  readonly address: string;
  readonly prefixBits: number;
  readonly family: "ipv4" | "ipv6";
}

/** Returns the network of a text such as 10.0.0.0/8 or fd00::/8. An address alone is a network of one address. */
function networkOf(text: string): Network | undefined {
  const [address, prefix, ...others] = text.split("/") as [string, ...string[]];
  const version = isIP(address);
  const bits = version === 4 ? 32 : 128;
  const prefixBits = prefix === undefined ? bits : /^\d{1,3}$/.test(prefix) ? Number(prefix) : -1;
  if (version === 0 || prefixBits < 0 || prefixBits > bits || others.length > 0) return undefined;
  return { address, prefixBits, family: version === 4 ? "ipv4" : "ipv6" };
}

/** Returns the networks in the setting egress.allowedAddresses. Leaves out texts that are no networks. */
export function networksOf(text: string): Network[] {
  return itemsOf(text).flatMap((part) => networkOf(part) ?? []);
}

/** Returns true for the URL of a proxy: only a server, without user, password, path or query. */
function isProxyUrl(text: string): boolean {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && `${url.origin}/` === url.href;
}

/** Setting for a limit of one minute. Without a value, there is no limit. */
export function perMinute(description: string) {
  return z.int().min(1).max(1_000_000_000).optional().meta({ description });
}

export const egressSchema = z
  .strictObject({
    allowedAddresses: z
      .string()
      .refine((text) => itemsOf(text).every((part) => networkOf(part) !== undefined), {
        error: "must be addresses or networks such as 10.1.0.0/16 or fd00::/8, separated by commas",
      })
      .default("")
      .meta({
        description:
          "Addresses that agents may call although they are not public, separated by commas. Without this setting, agents reach no private, loopback or link-local addresses.",
      }),
    proxy: z
      .string()
      .refine((text) => text === "" || isProxyUrl(text), {
        error:
          "must be a URL such as http://10.0.0.1:3128, without a path; user and password belong in egress.proxyLoginFile",
      })
      .default("")
      .meta({
        description:
          "Proxy for the calls of agents, for issuers and Vault, with `backup.s3.useProxy` for S3, and with `tracing.useProxy` for traces. The proxy resolves the host names, so it also has to refuse private addresses. Empty connects directly.",
      }),
    proxyLoginFile: filePath("File with the login for the proxy, as `user:password`."),
    noProxy: z
      .string()
      .refine((text) => itemsOf(text).every((part) => /^(\*|(\*?\.)?[\w.:[\]-]+)$/.test(part)), {
        error:
          "must be hosts such as example.com, *.example.com or 10.1.7.3:8081, separated by commas",
      })
      .default("")
      .meta({
        description:
          "Hosts that are called without the proxy, separated by commas. A name also stands for the names below it, and may have a port.",
      }),
    caFile: filePath(
      "File with certificate authorities that are trusted besides the usual ones, PEM: for the calls of agents, for issuers, Vault, S3 and traces.",
    ),
    secretsDirectory: filePath(
      "Directory with a file for each secret that manifests may use. A file in a folder with the name of a namespace is for that namespace only. Changed files are used at once. Variables such as CAXTON_SECRET_OPENAI also set secrets.",
    ),
    encryptionKeyFile: filePath(
      "File with the key that encrypts the secrets of `caxton secret set`, outside storage.directory. The same on all nodes. The variable CAXTON_ENCRYPTION_KEY also sets the key.",
    ),
    vaultUrl: z
      .string()
      .regex(/^https?:\/\/[^/?#@\s]+\/v1\/[^?#\s]+[^/?#\s]$/, {
        error: "must be a URL such as https://vault.example.com:8200/v1/secret/data/caxton",
      })
      .optional()
      .meta({
        description:
          "Path in the KV engine, version 2, of a Vault or OpenBao server, such as https://vault.example.com:8200/v1/secret/data/caxton. Below it, the path with the name of a namespace has the secrets of this namespace.",
      }),
    vaultTokenFile: filePath(
      "File with the node's token for this server. The node renews the token, and reads the file again for each request.",
    ),
    vaultNamespace: z
      .string()
      .regex(/^[^\s/]+(\/[^\s/]+)*$/, { error: "must be a path such as admin or admin/team" })
      .optional()
      .meta({
        description:
          "Namespace of the Vault server in which the token and the path are, such as admin. Vault has namespaces only in some editions, and they have nothing to do with those of agents.",
      }),
    callsMax: count(
      1,
      100_000,
      1000,
      "Concurrent calls of all agents. More calls wait, and agents take turns.",
    ),
    callsPerAgentMax: count(1, 100_000, 100, "Concurrent calls of one agent. More calls wait."),
    idleResponsesMax: z.int().min(1).max(1_000_000).optional().meta({
      description:
        "Open responses that no longer count as calls, because their agent has paused or their server is silent. Above it, the agent with most of them loses its oldest one.",
      defaultText: "twice `egress.callsMax`",
    }),
    namespaceCallsPerMinuteMax: perMinute(
      "Calls that the agents of one namespace make in a minute, in the whole cluster. More calls wait.",
    ),
    namespaceModelTokensPerMinuteMax: perMinute(
      "Tokens of language models that the agents of one namespace use in a minute, in the whole cluster. More calls wait.",
    ),
    requestBytesMax: count(
      MIB,
      1024 * MIB,
      32 * MIB,
      "Size of the body of a request. The node has space for eight bodies that exceed their agent's messageBytesMax.",
    ),
    attemptsMax: count(
      1,
      100,
      5,
      "Attempts at a call that may be repeated: after a failed connection, and after the answers 429 and 503.",
    ),
    timeoutMs: count(
      1,
      DAY_MS,
      600_000,
      "Time for one attempt, until the response has arrived. Of a response that is read in parts: time until the next part, and time that its agent may pause.",
    ),
    connectTimeoutMs: count(1, 600_000, 10_000, "Time to connect to a server."),
  })
  .prefault({});

export type EgressConfig = Readonly<z.output<typeof egressSchema>>;
