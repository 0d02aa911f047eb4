/** Connects to the NATS servers and checks that they are new enough and have JetStream. */
import { setTimeout as delay } from "node:timers/promises";
import { checkServerIdentity, type ConnectionOptions as TlsOptions } from "node:tls";
import {
  connect,
  type ConnectionOptions,
  type NatsConnection,
  TimeoutError,
} from "@nats-io/transport-node";
import { DEFAULT_API_PREFIX } from "../../../base/config/config-nats.ts";
import { CaxtonError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { maxPayloadOf } from "../../../base/nats/max-payload.ts";
import { inboxPrefixOf } from "../../../base/nats/subjects.ts";
import { connectFailure, isWithoutResponder } from "./connect-failure.ts";
import { ConnectionWatch, reconnectDelayMs } from "./connection-watch.ts";
import { isTlsFirst, readGreeting } from "./greeting.ts";
import type { ApiResponse } from "./jetstream-api.ts";
import type { NatsLogin } from "./nats-login.ts";
import { hostOf } from "./server-address.ts";
import { isNewEnough, NATS_VERSION_MIN } from "./server-version.ts";

export interface NatsTarget {
  /** Host names or URLs of the servers, at least one. */
  readonly servers: readonly string[];
  /** True to prefer the servers in this order. By default, the nodes spread over the servers. */
  readonly isOrdered?: boolean;
  /** Set for the servers of an operator, whose settings the node does not know. */
  readonly foreign?: { readonly apiPrefix: string };
  readonly login: NatsLogin;
  /** Name of the connection, which the servers show to operators. */
  readonly name: string;
  /** Value of the setting storage.nats.cluster. */
  readonly cluster: string;
  /** Time during which the first connection is retried. Default: 10 s. */
  readonly firstConnectMs?: number;
}

export interface NatsObserver {
  unreachable?(): void;
  /** Called when the connection works again. `unreachableMs` is the length of the outage. */
  reachable?(unreachableMs: number): void;
  /** Called when the connection has ended and will not reconnect. */
  lost?(error: CaxtonError): void;
}

const FIRST_CONNECT_MS = 10_000;
const DIAL_MS = 5000;
const RETRY_MS = 200;
const API_ANSWER_MS = 2000;
/** Interval between two pings. The connection counts as broken if two pings have no answer when the third is due. */
const PING_MS = 2000;
const PINGS_UNANSWERED_MAX = 2;

/**
 * Connects to one of the servers. Rejects with NATS_REFUSED or NATS_UNSUITABLE, or with STORAGE_UNAVAILABLE if no
 * server answers in time.
 */
export async function connectNats(
  target: NatsTarget,
  log: Logger,
  observer: NatsObserver = {},
): Promise<ConnectionWatch> {
  const ends = performance.now() + (target.firstConnectMs ?? FIRST_CONNECT_MS);
  for (;;) {
    try {
      return await connectOnce(target, log, observer);
    } catch (thrown) {
      const failure =
        (await missingCertificate(target)) ??
        connectFailure(thrown, target.servers, target.login.user);
      if (failure.code !== "STORAGE_UNAVAILABLE" || performance.now() + RETRY_MS > ends) {
        throw failure;
      }
      log.debug({ err: failure }, "NATS is not reachable yet");
      await delay(RETRY_MS);
    }
  }
}

/**
 * Returns an error if a server wants a certificate that the login does not have. Such a server accepts the connection
 * and then closes it, and its reason is often lost.
 */
async function missingCertificate({
  servers,
  login,
}: NatsTarget): Promise<CaxtonError | undefined> {
  if (login.tls?.certFile !== undefined) return undefined;
  const greetings = await Promise.all(servers.map((server) => readGreeting(server)));
  const strict = servers.filter((_, i) => greetings[i]?.tls_verify === true);
  if (strict.length === 0) return undefined;
  const text = `No TLS connection to ${strict.join(", ")}: clients need a certificate. Set storage.nats.tls.cert and storage.nats.tls.key.`;
  return new CaxtonError("NATS_REFUSED", text);
}

async function connectOnce(
  target: NatsTarget,
  log: Logger,
  observer: NatsObserver,
): Promise<ConnectionWatch> {
  const handshakeFirst = target.foreign !== undefined && (await isTlsFirst(target.servers));
  const options = connectionOptions(target, handshakeFirst);
  // Tests the servers with a connection that does not reconnect, because such a connection reports why it failed. A
  // connection that reconnects would retry forever.
  const probe = await connect({ ...options, reconnect: false });
  try {
    await checkServer(probe, target);
  } finally {
    await probe.close();
  }
  const clock: { watch?: ConnectionWatch } = {};
  const connection = await connect({
    ...options,
    maxReconnectAttempts: -1,
    // Retries even after a refused login, because the operator may correct the login while the node runs.
    ignoreAuthErrorAbort: true,
    reconnectDelayHandler: () => reconnectDelayMs(clock.watch?.unreachableMs() ?? 0, Math.random()),
  });
  // Remembers the value before the connection can break.
  maxPayloadOf(connection);
  clock.watch = new ConnectionWatch(connection, log, observer);
  return clock.watch;
}

export function connectionOptions(target: NatsTarget, handshakeFirst: boolean): ConnectionOptions {
  const { servers, isOrdered, login, name, cluster } = target;
  const { authenticator } = login;
  const tls = handshakeFirst ? { ...login.tls, handshakeFirst } : login.tls;
  return {
    servers: [...servers],
    noRandomize: isOrdered ?? false,
    name,
    // Uses a private prefix for reply subjects, because clients may be allowed to read all subjects below _INBOX.
    inboxPrefix: inboxPrefixOf(cluster),
    timeout: DIAL_MS,
    pingInterval: PING_MS,
    maxPingOut: PINGS_UNANSWERED_MAX,
    noAsyncTraces: true,
    ...(authenticator !== undefined && { authenticator }),
    ...(tls !== undefined && { tls: { ...tls, ...identityCheck(servers) } }),
  };
}

/** Returns an option for TLS that accepts a certificate for any of the servers. */
function identityCheck(servers: readonly string[]): Pick<TlsOptions, "checkServerIdentity"> {
  return {
    checkServerIdentity: (_, certificate) => {
      const errors = servers.map((server) => checkServerIdentity(hostOf(server), certificate));
      return errors.includes(undefined) ? undefined : errors[0];
    },
  };
}

async function checkServer(
  connection: NatsConnection,
  { login, foreign }: NatsTarget,
): Promise<void> {
  const { version, server_name: name } = connection.info!;
  const where = `${name} at ${connection.getServer()}`;
  if (!isNewEnough(version)) {
    const text = `nats-server ${where} is ${version}, but Caxton needs ${NATS_VERSION_MIN} or newer.`;
    throw new CaxtonError("NATS_UNSUITABLE", text);
  }
  await checkJetStream(connection, where, login.user, foreign?.apiPrefix);
}

/** Error codes that mean that JetStream is off for the account, or for the whole server. */
const JETSTREAM_OFF: readonly (number | undefined)[] = [10_039, 10_076];

async function checkJetStream(
  connection: NatsConnection,
  where: string,
  user: string,
  apiPrefix = DEFAULT_API_PREFIX,
): Promise<void> {
  const jetStreamOff = (why: string): CaxtonError =>
    new CaxtonError("NATS_UNSUITABLE", `JetStream is off for ${user} on ${where}: ${why}.`);
  let answer: ApiResponse;
  try {
    const options = { timeout: API_ANSWER_MS };
    answer = (await connection.request(`${apiPrefix}.INFO`, "", options)).json<ApiResponse>();
  } catch (error) {
    if (isWithoutResponder(error)) {
      if (apiPrefix !== DEFAULT_API_PREFIX) {
        throw new Error(`nothing answers ${apiPrefix}; check storage.nats.domain and apiPrefix`);
      }
      if (connection.info?.jetstream !== true) throw jetStreamOff("nothing answers its API");
      // Happens while the server starts, stops or joins its cluster.
      throw new Error(`JetStream on ${where} is not ready`);
    }
    if (error instanceof TimeoutError) throw new Error(`JetStream on ${where} does not answer`);
    throw error;
  }
  if (answer.error === undefined) return;
  const { err_code: code, description = "no reason given" } = answer.error;
  if (JETSTREAM_OFF.includes(code)) throw jetStreamOff(description);
  throw new Error(`JetStream on ${where} reports: ${description}`);
}
