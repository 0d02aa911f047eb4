/**
 * Decides which calls the node accepts. Calls over gRPC, REST and NATS pass this gate before their requests are read, and
 * so do requests for metrics. Health checks and the descriptions of the API need no token.
 *
 * Owns the tokens that are valid now.
 * 1. Without any token, every call is accepted. Once there is a token, every call needs one. This is also true if all
 *    tokens have expired. Otherwise, the node would accept every call from that moment on.
 * 2. A token that was revoked on any node of the storage is refused after a few seconds, and its streams end.
 * 3. The node stores only the hashes of tokens, and compares hashes. So the duration of a comparison reveals nothing about
 *    a token.
 */
import { reachableFromOutside } from "../../base/config/config.ts";
import type { Config } from "../../base/config/config-schema.ts";
import type { LiveConfig } from "../../base/config/live-config.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { PeriodicCheck } from "../../base/periodic-check.ts";
import type { Storage } from "../../storage/index.ts";
import type { Caller } from "./caller.ts";
import { openOperatorToken, type OperatorToken } from "./operator-token.ts";
import { faultOf, revealsToken, sha256Of } from "./token.ts";
import { type StoredToken, tokenList, type TokenList } from "./token-list.ts";

type TokenHolder = Pick<StoredToken, "name" | "expiresAtMs">;

/** Holder of the operator's token. */
export const OPERATOR: TokenHolder = { name: "operator" };
const CHECK_MS = 1000;
const ANONYMOUS: Caller = { kind: "anonymous" };

interface OpenStreams {
  /** Ends each stream for whose caller `refusalOf` returns an error. */
  endStreams(refusalOf: (caller: Caller) => CaxtonError | undefined): void;
}

export interface GateOptions {
  readonly records: Storage["records"];
  readonly openCalls: OpenStreams;
  readonly config: LiveConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Logger;
}

export class Gate extends PeriodicCheck {
  readonly tokens: TokenList;
  readonly #operatorToken: OperatorToken | undefined;
  readonly #openCalls: OpenStreams;
  /** True if a call without a token could come from another machine, and the operator has not allowed that. */
  readonly #isExposed: boolean;

  private constructor(
    { records, openCalls, config }: GateOptions,
    operatorToken: OperatorToken | undefined,
  ) {
    super(CHECK_MS);
    this.tokens = tokenList(records);
    this.#operatorToken = operatorToken;
    this.#openCalls = openCalls;
    const { insecure } = config.current;
    this.#isExposed = !insecure && reachableFromOutside(config.current).length > 0;
  }

  /** Reads the tokens. Rejects with INSECURE_BIND if other machines could call a node that has no token. */
  static async open(options: GateOptions): Promise<Gate> {
    const { config, env, log } = options;
    const gate = new Gate(options, await openOperatorToken(config, env, log));
    await gate.tokens.refresh();
    const hasToken = gate.hasOperatorToken || !gate.tokens.isEmpty;
    checkListeners(config.current, hasToken, log);
    gate.start();
    return gate;
  }

  override stop(): void {
    super.stop();
    this.#operatorToken?.stop();
  }

  get hasOperatorToken(): boolean {
    return this.#operatorToken !== undefined;
  }

  get needsToken(): boolean {
    return this.hasOperatorToken || !this.tokens.isEmpty || this.#isExposed;
  }

  /**
   * Returns the caller of a request. `authorization` is the value of the request's header with that name. Throws
   * UNAUTHENTICATED if the node does not accept the call.
   */
  admit(authorization: string | undefined): Caller {
    if (!this.needsToken) return ANONYMOUS;
    const token = tokenIn(authorization);
    const sha256 = sha256Of(token);
    const holder = this.#holderOf(sha256);
    if (holder === undefined) throw new CaxtonError("UNAUTHENTICATED", faultOf(token));
    if (hasExpired(holder)) throw expired(holder);
    return { kind: "token", name: holder.name, sha256 };
  }

  /** Returns the caller for all clients of a NATS account. They have logged in at the NATS servers. */
  admitNats(account: string): Caller {
    return { kind: "nats", name: `nats:${account}` };
  }

  /** Returns true if a text contains a token, valid or not. Such a text must not reach an agent or a log. */
  revealsToken(text: string): boolean {
    return revealsToken(text, this.#operatorToken?.current.text);
  }

  /** Reads the changes of other nodes, and ends the streams of callers that are no longer admitted. */
  override async check(): Promise<void> {
    // Keeps the known tokens while the storage is unavailable. The node reports the outage elsewhere.
    await this.tokens.refresh().catch(() => undefined);
    this.#openCalls.endStreams((caller) => this.#refusalOf(caller));
  }

  #refusalOf(caller: Caller): CaxtonError | undefined {
    if (caller.kind === "nats" || !this.needsToken) return undefined;
    if (caller.kind === "anonymous") return new CaxtonError("UNAUTHENTICATED");
    const holder = this.#holderOf(caller.sha256);
    if (holder !== undefined) return hasExpired(holder) ? expired(holder) : undefined;
    return new CaxtonError("UNAUTHENTICATED", `The token "${caller.name}" was revoked.`);
  }

  #holderOf(sha256: string): TokenHolder | undefined {
    return sha256 === this.#operatorToken?.current.sha256 ? OPERATOR : this.tokens.find(sha256);
  }
}

/** Throws INSECURE_BIND if other machines could call the node without a token, unless the operator allows that. */
function checkListeners({ api, insecure }: Config, hasToken: boolean, log: Logger): void {
  const listeners = reachableFromOutside({ api });
  if (listeners.length === 0) return;
  if (!hasToken && !insecure) {
    const text = "Other machines could reach the node, and there is no token yet.";
    throw new CaxtonError("INSECURE_BIND", text, { findings: listeners });
  }
  const hasTls = api.tls.cert !== undefined || api.tls.proxy;
  if (!hasToken) log.warn({ listeners }, "listening for other machines without authentication");
  else if (!hasTls) log.warn({ listeners }, "listening for other machines without TLS");
}

export function hasExpired({ expiresAtMs = Infinity }: TokenHolder): boolean {
  return expiresAtMs <= Date.now();
}

function expired({ name, expiresAtMs = 0 }: TokenHolder): CaxtonError {
  const at = new Date(expiresAtMs).toISOString();
  return new CaxtonError("UNAUTHENTICATED", `The token "${name}" expired at ${at}.`);
}

function tokenIn(authorization: string | undefined): string {
  if (authorization === undefined)
    throw new CaxtonError("UNAUTHENTICATED", "The call has no token.");
  const [, token] = /^Bearer +(\S+) *$/i.exec(authorization) ?? [];
  if (token !== undefined) return token;
  const text = "The authorization header does not have the form 'Bearer TOKEN'.";
  throw new CaxtonError("UNAUTHENTICATED", text);
}
