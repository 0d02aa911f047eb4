/**
 * Makes single attempts at the calls of agents: checks the rules, adds secrets, follows redirects, and decides whether the
 * call is retried. Runs in the gateway's thread.
 */
import type { Dispatcher } from "undici";
import { pushAll } from "../../../base/collections/long-lists.ts";
import { CaxtonError, ensureError, hasCode } from "../../../base/errors.ts";
import { retryAfterMs } from "../../../base/retry-after.ts";
import { openDispatcher } from "../../../base/network/dispatcher.ts";
import { fillSecrets, secretsIn } from "../egress-rules.ts";
import { failureReason } from "../network/failure-reason.ts";
import type { Answer, Attempt, GatewayThreadStart, Read, Repeat } from "./gateway-protocol.ts";
import { headerOf, type HttpResponse, sendRequest } from "./http-client.ts";
import { namespaceOf } from "../../message/address.ts";
import { codeOfFailure, HttpFailure } from "../../message/http-failure.ts";
import { type FailureFact, isIdempotent } from "../../message/http-parts.ts";
import { allowingRule, type HttpRequest, nameOf } from "../http-message.ts";
import { ACCEPT_ENCODING, readMore, readStart, type ResponseBody } from "./http-response.ts";
import { ReachableAddresses } from "../network/reachable-addresses.ts";
import { redirected } from "./redirects.ts";
import { Secrets, withoutSecrets } from "../secrets/secrets.ts";

/** Statuses that allow a retry of a repeatable request: the server has not handled the request, but may do so later. */
const REPEATED_STATUSES: ReadonlySet<number> = new Set([429, 503]);

/** The same limit as in the Fetch standard. */
const REDIRECTS_MAX = 20;
/** Limits for draining an unused response body, so that its connection can be reused. Beyond them, the connection is closed. */
const DROPPED_BYTES_MAX = 128 * 1024;
const DROPPED_MS_MAX = 100;

/** An attempt in progress. */
interface Exchange {
  readonly attempt: Attempt;
  readonly request: HttpRequest;
  /** The secrets that were added to the request and to its redirects. */
  readonly secrets: Map<string, string>;
  /** Records whether the request may have been sent. Undefined for idempotent methods, which are safe to send again. */
  readonly departure: { hasLeft: boolean } | undefined;
  readonly signal: AbortSignal;
}

/** A response that has not been read to its end. */
interface OpenResponse {
  readonly body: ResponseBody;
  readonly status: number;
  /** The request's method and URL, for error messages. */
  readonly request: string;
}

/** A failure that a retry would not fix. */
class FinalError extends Error {}

/** Thrown when egress.timeoutMs has passed. */
class LateError extends FinalError {}

export class HttpSender {
  readonly #timeoutMs: number;
  readonly #addresses: ReachableAddresses;
  readonly #secrets: Secrets;
  readonly #dispatcher: Dispatcher;
  /** Open responses, by the id with which their remaining parts are read (`Answer.rest`). */
  readonly #open = new Map<string, OpenResponse>();

  constructor({ config, network }: GatewayThreadStart) {
    this.#timeoutMs = config.timeoutMs;
    this.#addresses = new ReachableAddresses(config.allowedAddresses);
    this.#secrets = new Secrets(config);
    this.#dispatcher = openDispatcher(network, config.connectTimeoutMs, this.#addresses.lookup);
  }

  /** Makes one attempt. Aborting `ending` cancels it. Rejects with a CaxtonError if the call has failed and must not be retried. */
  async send(attempt: Attempt, ending: AbortController): Promise<Answer | Repeat> {
    const request = { ...attempt.request, url: new URL(attempt.request.url) };
    const secrets = new Map<string, string>();
    const departure = isIdempotent(request.method) ? undefined : { hasLeft: false };
    const exchange = (): Promise<Answer | Repeat> =>
      this.#exchange({ attempt, request, secrets, departure, signal: ending.signal });
    try {
      return await this.#inTime("whole response", exchange, (late) => ending.abort(late));
    } catch (thrown) {
      const error = ensureError(thrown);
      const why = withoutSecrets(failureReason(error), secrets);
      const hasLeft = departure?.hasLeft === true;
      // HTTP_CALL_FAILED here means that the secrets can't be read at the moment. It is not a refusal, and is retried like a failed connection.
      const isRefusal = error instanceof CaxtonError && !hasCode(thrown, "HTTP_CALL_FAILED");
      // If a redirect's target is refused, the original request was already sent. For a POST or PATCH, that becomes OUTCOME_UNKNOWN below.
      if (isRefusal && codeOfFailure(error.code, request.method, hasLeft) === error.code) {
        throw new CaxtonError(error.code, why);
      }
      const isFinal = isRefusal || attempt.attemptsLeft === 0 || error instanceof FinalError;
      if (hasLeft && (isFinal || !attempt.isRepeatable)) {
        const message = `${nameOf(request)} was sent, but its response was lost: ${why}`;
        throw new HttpFailure("OUTCOME_UNKNOWN", message, factsOfCause(error));
      }
      if (!isFinal) return { kind: "repeat", afterMs: 0, hasLeft };
      const message = `${nameOf(request)} failed: ${why}`;
      throw new HttpFailure("HTTP_CALL_FAILED", message, factsOfCause(error));
    }
  }

  /**
   * Reads more of a response, and calls `piped` with each piece if it is piped. Rejects with OUTCOME_UNKNOWN if the rest is
   * lost. Ends when `signal` is aborted.
   */
  async read(read: Read, piped: (bytes: Uint8Array) => void, signal: AbortSignal): Promise<Answer> {
    const { rest } = read;
    const open = this.#open.get(rest);
    if (open === undefined)
      throw lostRest("an agent's request", new Error("the connection is closed"));
    const { body, status, request } = open;
    const end = (): void => body.end();
    signal.addEventListener("abort", end);
    try {
      const more = (progress: () => void): ReturnType<typeof readMore> =>
        readMore(read, body, (bytes) => {
          progress();
          piped(bytes);
        });
      const missing = read.kind === "whole" ? "whole response" : "part";
      const { message, isLast } = await this.#inTime(missing, more, end);
      if (isLast) this.#open.delete(rest);
      return answerOf(status, message, isLast ? undefined : rest);
    } catch (error) {
      this.#open.delete(rest);
      throw lostRest(request, ensureError(error));
    } finally {
      signal.removeEventListener("abort", end);
    }
  }

  /**
   * Waits for `work`, which reads from a server. After egress.timeoutMs, calls `end`, which must abort the work, and rejects with a
   * LateError that names what is `missing`. The timeout restarts whenever the work calls `progress`.
   */
  async #inTime<T>(
    missing: string,
    work: (progress: () => void) => Promise<T>,
    end: (late: LateError) => void,
  ): Promise<T> {
    const timeoutMs = this.#timeoutMs;
    let late: LateError | undefined;
    const timer = setTimeout(() => {
      late = new LateError(`no ${missing} came within ${timeoutMs} ms (egress.timeoutMs)`);
      end(late);
    }, timeoutMs);
    try {
      return await work(() => timer.refresh());
    } catch (error) {
      throw late ?? error;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Closes an open response. Called when its remaining parts are no longer needed. */
  end(rest: string): void {
    this.#open.get(rest)?.body.end();
    this.#open.delete(rest);
  }

  async #exchange(exchange: Exchange): Promise<Answer | Repeat> {
    const { attempt, request, secrets } = exchange;
    const { response, url } = await this.#follow(exchange);
    const mayRepeat = attempt.isRepeatable && attempt.attemptsLeft > 0;
    if (mayRepeat && REPEATED_STATUSES.has(response.statusCode)) {
      const afterMs = retryAfterMs(headerOf(response, "retry-after"));
      if (afterMs <= this.#timeoutMs) {
        await drop(response);
        return { kind: "repeat", afterMs, hasLeft: exchange.departure !== undefined };
      }
    }
    const { message, rest } = await readStart(response, {
      bytesMax: attempt.responseBytesMax,
      request,
      url,
      repeat: mayRepeat ? `${attempt.attemptsLeft} ${attempt.idempotencyKey}` : undefined,
      secrets,
    });
    const status = response.statusCode;
    if (rest !== undefined) {
      this.#open.set(rest.id, { body: rest.body, status, request: nameOf(request) });
    }
    return answerOf(status, message, rest?.id);
  }

  /**
   * Sends the request and follows redirects, if rules allow their targets. `url` is where the response came from; undefined
   * without redirects.
   */
  async #follow(exchange: Exchange): Promise<{ response: HttpResponse; url: URL | undefined }> {
    const { attempt, request, departure, signal } = exchange;
    const secretHeaders = ["authorization", "cookie"];
    const headers = {
      // Some servers refuse requests without an Accept header.
      accept: "*/*",
      "user-agent": "caxton",
      "idempotency-key": attempt.idempotencyKey,
      ...request.headers,
      // Range requests ask for an uncompressed body, because a byte range of a compressed one can't be decoded.
      "accept-encoding": request.headers["range"] === undefined ? ACCEPT_ENCODING : "identity",
    };
    let next: HttpRequest = { ...request, headers };
    let why = "";
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      const added = await this.#headersOfRule(exchange, next, why);
      pushAll(secretHeaders, Object.keys(added));
      next = { ...next, headers: { ...next.headers, ...added } };
      const response = await sendRequest(this.#dispatcher, next, departure, signal);
      const target = next.takesRedirects ? undefined : redirected(next, response, secretHeaders);
      if (target === undefined) return { response, url: redirects === 0 ? undefined : next.url };
      await drop(response);
      why = `, to which ${nameOf(next)} redirects`;
      next = target;
    }
    throw new FinalError(`it was redirected more than ${REDIRECTS_MAX} times`);
  }

  /** Checks that a rule allows a request, and returns the headers of this rule with their secrets. */
  async #headersOfRule(
    { attempt, secrets }: Exchange,
    request: HttpRequest,
    why: string,
  ): Promise<Record<string, string>> {
    const { agent, rules, encryptedSecrets, sharedSecrets } = attempt;
    const headers = Object.entries(allowingRule(agent, rules, request, why).headers);
    this.#addresses.checkHost(request.url.hostname);
    const names = headers.flatMap(([, value]) => secretsIn(value));
    const unread = names.filter((name) => !secrets.has(name));
    const read = await this.#secrets.read(
      namespaceOf(agent),
      unread,
      encryptedSecrets,
      sharedSecrets,
    );
    for (const [name, value] of read) secrets.set(name, value);
    return Object.fromEntries(
      headers.map(([name, value]) => [name.toLowerCase(), fillSecrets(value, secrets)]),
    );
  }
}

function factsOfCause(cause: Error): FailureFact[] {
  return cause instanceof LateError ? ["timeout"] : [];
}

function lostRest(request: string, cause: Error): CaxtonError {
  const message = `The rest of the response to ${request} is lost: ${failureReason(cause)}`;
  return new HttpFailure("OUTCOME_UNKNOWN", message, factsOfCause(cause));
}

function answerOf(status: number, message: Buffer, rest: string | undefined): Answer {
  return { kind: "answer", status, response: new Uint8Array(message), rest };
}

/** Reads a body that nobody needs, so that its connection can be used again. Closes the connection if that takes long. */
async function drop({ body }: HttpResponse): Promise<void> {
  const limits = { limit: DROPPED_BYTES_MAX, signal: AbortSignal.timeout(DROPPED_MS_MAX) };
  await body.dump(limits).catch(() => undefined);
}
