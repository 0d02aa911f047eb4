/**
 * The keys with which an issuer signs its tokens.
 *
 * Owns the keys, and the one request for them that is in flight.
 * 1. The keys are read at the start, every REFRESH_MS, and for a token with an unknown key.
 * 2. Two readings are at least PAUSE_MS apart, whatever tokens arrive.
 * 3. The known keys stay while the provider fails.
 */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { JWK } from "jose";
import { type Dispatcher, request } from "undici";
import * as z from "zod";
import type { IssuerConfig } from "../../base/config/config-issuers.ts";
import { CaxtonError, ensureError, invalidConfig, shorten } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { openDispatcher } from "../../base/network/dispatcher.ts";
import { issuerNetwork, type NetworkSettings } from "../../base/network/network-settings.ts";
import { isLoopbackUrl, isSafeUrl } from "../../base/safe-url.ts";
import { certificatesIn } from "../../base/tls/server-certificate.ts";

const REFRESH_MS = 300_000;
/** Time after a failure until the node tries again by itself. */
const RETRY_MS = 10_000;
const PAUSE_MS = 2000;
/** Time for discovery and keys together. */
const TIMEOUT_MS = 5000;
/** Tokens that wait for one reading. More are refused at once, so that their calls can't fill the memory. */
const WAITING_MAX = 1000;
const ANSWER_BYTES_MAX = 1024 * 1024;
const REASON_LENGTH_MAX = 300;

const discoverySchema = z.object({ issuer: z.string(), jwks_uri: z.string() });
const keysSchema = z.object({ keys: z.array(z.looseObject({ kty: z.string() })) });

export interface SigningKey {
  /** Stays the same as long as the issuer publishes the key. */
  readonly identity: string;
  readonly jwk: JWK;
}

export class IssuerKeys {
  readonly config: IssuerConfig;
  readonly #dispatcher: Dispatcher;
  readonly #log: Logger;
  #keys: ReadonlyMap<string, SigningKey> = new Map();
  #reading: Promise<void> | undefined;
  #waiting = 0;
  #readAtMs = -Infinity;
  /** Reason for which the last reading failed. */
  #failure: string | undefined;

  /** Throws INVALID_CONFIG if the issuer's file of authorities can't be used. */
  constructor(config: IssuerConfig, network: NetworkSettings, log: Logger) {
    this.config = config;
    this.#log = log.child({ issuer: config.name });
    const own = issuerNetwork(network, config.url, authoritiesOf(config));
    this.#dispatcher = openDispatcher(own, TIMEOUT_MS);
  }

  /** Returns the known keys that may have signed a token with this key id. */
  matching(kid: unknown): SigningKey[] {
    return [...this.#keys.values()].filter(({ jwk }) => kid === undefined || jwk.kid === kid);
  }

  has({ identity }: SigningKey): boolean {
    return this.#keys.has(identity);
  }

  /** Reads the keys as soon as the pause allows. Rejects with ISSUER_UNAVAILABLE, at once if a reading has just failed. */
  async refresh(): Promise<void> {
    const hasJustFailed = this.#failure !== undefined && this.#ageMs < PAUSE_MS;
    const mayWait = !hasJustFailed && ++this.#waiting <= WAITING_MAX;
    if (mayWait) await this.#read();
    if (mayWait && this.#failure === undefined) return;
    const reason = this.#failure ?? `${WAITING_MAX} tokens wait for its keys`;
    const { name, url } = this.config;
    const text = `The token can't be checked, because the issuer "${name}" at ${url} is unavailable: ${reason}.`;
    throw new CaxtonError("ISSUER_UNAVAILABLE", text, { retryAfterMs: PAUSE_MS });
  }

  /** Starts to read the keys if it is time for that. */
  check(): void {
    if (this.#ageMs >= (this.#failure === undefined ? REFRESH_MS : RETRY_MS)) void this.#read();
  }

  stop(): void {
    this.#dispatcher.destroy().catch(() => undefined);
  }

  get #ageMs(): number {
    return performance.now() - this.#readAtMs;
  }

  #read(): Promise<void> {
    return (this.#reading ??= delay(Math.max(0, PAUSE_MS - this.#ageMs), 0, { ref: false })
      .then(() => this.#fetchKeys())
      .then(
        (keys) => this.#use(keys),
        (error: unknown) => this.#fail(ensureError(error)),
      )
      .finally(() => {
        this.#readAtMs = performance.now();
        this.#reading = undefined;
        this.#waiting = 0;
      }));
  }

  #use(jwks: readonly JWK[]): void {
    const keys = jwks.map((jwk) => ({ identity: `${jwk.kid} ${jwk.n ?? jwk.x}`, jwk }));
    const isNews = this.#failure !== undefined || keys.some((key) => !this.has(key));
    if (isNews) this.#log.info({ keys: keys.length }, "read the keys of an issuer");
    this.#keys = new Map(keys.map((key) => [key.identity, key]));
    this.#failure = undefined;
  }

  #fail({ name, message, code = "" }: NodeJS.ErrnoException): void {
    const isLate = name.endsWith("TimeoutError");
    const reason = isLate
      ? `no answer in ${TIMEOUT_MS} ms`
      : shorten(message || code, REASON_LENGTH_MAX);
    if (reason !== this.#failure)
      this.#log.warn({ reason }, "could not read the keys of an issuer");
    this.#failure = reason;
  }

  async #fetchKeys(): Promise<JWK[]> {
    const { url } = this.config;
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const { origin, pathname } = new URL(url);
    const path = pathname.replace(/\/$/, "");
    const found =
      (await this.#get(
        `${origin}${path}/.well-known/openid-configuration`,
        discoverySchema,
        signal,
      )) ??
      // The place of RFC 8414, for providers of OAuth2 without OpenID.
      (await this.#get(
        `${origin}/.well-known/oauth-authorization-server${path}`,
        discoverySchema,
        signal,
      ));
    if (found === undefined) throw new Error("it has no /.well-known/openid-configuration");
    if (found.issuer !== url)
      throw new Error(`it calls itself "${found.issuer}", so its url must be that`);
    const isSafe =
      isSafeUrl(found.jwks_uri) && (isLoopbackUrl(url) || /^https:/i.test(found.jwks_uri));
    if (!isSafe) throw new Error(`its keys at ${found.jwks_uri} have no HTTPS`);
    const published = await this.#get(found.jwks_uri, keysSchema, signal);
    if (published === undefined) throw new Error(`there is nothing at ${found.jwks_uri}`);
    return published.keys.filter((key) => key.kty !== "oct" && key["use"] !== "enc");
  }

  /** Resolves with undefined for the status 404. */
  async #get<T>(url: string, schema: z.ZodType<T>, signal: AbortSignal): Promise<T | undefined> {
    const headers = { accept: "application/json, */*", "user-agent": "caxton" };
    const options = { dispatcher: this.#dispatcher, headers, signal };
    const { statusCode, body } = await request(url, options);
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of body as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > ANSWER_BYTES_MAX) throw new Error(`${url} has over ${ANSWER_BYTES_MAX} bytes`);
      chunks.push(chunk);
    }
    if (statusCode === 404) return undefined;
    if (statusCode !== 200) throw new Error(`${url} answered with status ${statusCode}`);
    try {
      return schema.parse(JSON.parse(Buffer.concat(chunks).toString()));
    } catch {
      throw new Error(`${url} does not have the JSON of an issuer`);
    }
  }
}

function authoritiesOf({ name, caFile }: IssuerConfig): string | undefined {
  if (caFile === undefined) return undefined;
  try {
    const pem = readFileSync(caFile, "utf8");
    if (certificatesIn(pem).length === 0) throw new Error("it has none");
    return pem;
  } catch (error) {
    const message = `caFile of "${name}" must be a file with certificates in PEM: ${ensureError(error).message}`;
    throw invalidConfig({ at: "auth.issuers", message });
  }
}
