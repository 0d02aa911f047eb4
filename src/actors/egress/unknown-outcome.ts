/**
 * Decides when the outcome of a call is unknown. An agent's own repeat of a call has another Idempotency-Key. So a POST or PATCH
 * that may have left never fails with a code that invites a repeat, whatever its rule says.
 */
import { CaxtonError } from "../../base/errors.ts";
import { codeOfFailure, factsOf, HttpFailure } from "../message/http-failure.ts";
import { isIdempotent } from "../message/http-parts.ts";
import { type EgressRule, ruleFor } from "./egress-rules.ts";
import { type HttpRequest, nameOf } from "./http-message.ts";

/** Says whether the server from before a restore may have sent a request, and with which id. */
export type SentByOldServer = "same id" | "other id" | undefined;

interface FailedCall {
  readonly request: HttpRequest;
  readonly rules: readonly EgressRule[];
  /** Whether an attempt before the failed one may have sent the request. */
  readonly mayHaveLeft: boolean;
  readonly sent: SentByOldServer;
}

/** Returns the error that the agent gets when the last attempt at its call has failed with `error`. */
export function failureOf(
  { request, rules, mayHaveLeft, sent }: FailedCall,
  error: CaxtonError,
): CaxtonError {
  const code = codeOfFailure(error.code, request.method, mayHaveLeft || sent !== undefined);
  if (code !== "OUTCOME_UNKNOWN" || isIdempotent(request.method)) return error;
  let { message } = error;
  const facts = [...factsOf(error)];
  if (code !== error.code) {
    message = `${nameOf(request)} may have been sent before, and could not be sent again: ${message}`;
  }
  if (sent === undefined && ruleFor(rules, request.method, request.url)?.idempotent === true) {
    message = `${message.replace(/\.$/, "")}. Its rule allows repeats (idempotent: true), but the node has given up.`;
    facts.push("idempotent");
  }
  return new HttpFailure("OUTCOME_UNKNOWN", message, facts);
}

/** Whether the service may have got the request from the old server, and could not tell that this one is a repeat. */
export function repeatsOldServer(
  sent: SentByOldServer,
  request: HttpRequest,
  rule: EgressRule,
): boolean {
  if (sent === undefined || isIdempotent(request.method)) return false;
  return !rule.idempotent || (sent === "other id" && !("idempotency-key" in request.headers));
}

export function sentByOldServer(request: HttpRequest): CaxtonError {
  const message = `${nameOf(request)} was not sent: the server was restored, and the old one may have sent it.`;
  return new CaxtonError("OUTCOME_UNKNOWN", message);
}

export function sentBefore(request: HttpRequest): CaxtonError {
  const message = `${nameOf(request)} may have been sent before, and its response is lost.`;
  return new CaxtonError("OUTCOME_UNKNOWN", message);
}
