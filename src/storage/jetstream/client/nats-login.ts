/**
 * The node's credentials for the NATS servers. Files are read again for each connection, so that they can be renewed
 * while the node runs.
 */
import { readFileSync } from "node:fs";
import {
  type Authenticator,
  credsAuthenticator,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from "@nats-io/transport-node";
import type { NatsConfig } from "../../../base/config/config-nats.ts";
import { type Finding, invalidConfig, unreadableFile } from "../../../base/errors.ts";

/** Paths of PEM files. */
export interface NatsTls {
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
}

export interface NatsLogin {
  /** Credentials for the servers. Undefined if the node connects without credentials. */
  readonly authenticator: Authenticator | undefined;
  /** Describes the user in error messages. */
  readonly user: string;
  /** Certificates and key for TLS. Undefined to use TLS only if the servers require it. */
  readonly tls: NatsTls | undefined;
}

/** With a file of authorities, the node connects only with TLS. */
export function passwordLogin(name: string, password: string, caFile?: string): NatsLogin {
  const authenticator = usernamePasswordAuthenticator(name, password);
  return {
    authenticator,
    user: `user ${name}`,
    tls: caFile === undefined ? undefined : { caFile },
  };
}

/** Reads the node's credentials. If some files are unreadable or invalid, throws INVALID_CONFIG with a list of all of them. */
export function readLogin(
  nats: NatsConfig,
  env: Readonly<Record<string, string | undefined>>,
): NatsLogin {
  const findings: Finding[] = [];
  const login = userOf(nats, env, findings);
  const tls: Partial<Record<keyof NatsTls, string>> = {};
  for (const name of ["ca", "cert", "key"] as const) {
    const path = nats.tls[name];
    if (path === undefined) continue;
    tls[`${name}File`] = path;
    try {
      readFileSync(path);
    } catch (error) {
      findings.push(unreadableFile(`storage.nats.tls.${name}`, error));
    }
  }
  if (findings.length > 0) throw invalidConfig(findings);
  const wantsTls = nats.servers.includes("tls://") || Object.keys(tls).length > 0;
  return { ...login, tls: wantsTls ? tls : undefined };
}

function userOf(
  nats: NatsConfig,
  env: Readonly<Record<string, string | undefined>>,
  findings: Finding[],
): Omit<NatsLogin, "tls"> {
  const fromFile = (name: LoginFile, parse: (text: string) => Authenticator) =>
    renewable(`storage.nats.${name}`, nats[name]!, parse, findings);
  const { credentialsFile, nkeyFile, user, passwordFile, tokenFile } = nats;
  if (credentialsFile !== undefined) {
    const parse = (text: string) => credsAuthenticator(Buffer.from(text));
    return {
      authenticator: fromFile("credentialsFile", parse),
      user: `the user of ${credentialsFile}`,
    };
  }
  if (nkeyFile !== undefined) {
    // The tools of NATS write the seed on a line of its own, with or without other lines.
    const parse = (text: string) =>
      nkeyAuthenticator(Buffer.from(/^SU\w+/m.exec(text)?.[0] ?? "?"));
    return { authenticator: fromFile("nkeyFile", parse), user: `the user of ${nkeyFile}` };
  }
  if (user !== undefined) {
    // Removes the line break at the end, which most text files have and which is not part of the password.
    const parse = (text: string) => usernamePasswordAuthenticator(user, text.trimEnd());
    const login = passwordLogin(user, env["CAXTON_NATS_PASSWORD"] ?? "");
    return passwordFile === undefined
      ? login
      : { ...login, authenticator: fromFile("passwordFile", parse) };
  }
  const token = env["CAXTON_NATS_TOKEN"];
  const owner = "the owner of the token";
  if (tokenFile !== undefined) {
    const parse = (text: string) => tokenAuthenticator(text.trim());
    return { authenticator: fromFile("tokenFile", parse), user: owner };
  }
  if (token !== undefined) return { authenticator: tokenAuthenticator(token), user: owner };
  return { authenticator: undefined, user: "a client without credentials" };
}

type LoginFile = "credentialsFile" | "nkeyFile" | "passwordFile" | "tokenFile";

/**
 * Returns an authenticator that reads the file at each login. While the file is missing or half written, it uses the
 * last valid content: the client library closes the connection for good if an authenticator throws.
 */
function renewable(
  at: string,
  path: string,
  parse: (text: string) => Authenticator,
  findings: Finding[],
): Authenticator {
  let valid: Authenticator | undefined;
  const renew = (): Finding | undefined => {
    let text: string;
    try {
      text = readFileSync(path, "utf8");
    } catch (error) {
      return unreadableFile(at, error);
    }
    try {
      const authenticator = parse(text);
      // These authenticators are synchronous.
      void authenticator("test");
      valid = authenticator;
      return undefined;
    } catch {
      // Drops the error, which may quote the secret.
      return { at, message: `${path} has no valid credentials of a NATS user` };
    }
  };
  const finding = renew();
  if (finding !== undefined) findings.push(finding);
  return (nonce) => {
    renew();
    return valid?.(nonce);
  };
}
