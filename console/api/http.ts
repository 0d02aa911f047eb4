/** Makes requests to the node that has served the page, and knows whether it answers. */
import { Store } from "./store.ts";

/** The folder of the page, which may be below any path of a proxy. */
export const BASE = new URL(".", location.href);

export const isConnected = new Store(true);
let clockAheadMs = 0;

interface Problem {
  readonly code: string;
  readonly detail: string;
  readonly hint?: string;
  readonly retryable?: boolean;
  readonly final?: boolean;
  readonly findings?: readonly { readonly at: string; readonly message: string }[];
}

export class ApiError extends Error {
  readonly code: string;
  readonly hint: string;
  readonly isRetryable: boolean;
  /** Whether a message has certainly ended with this error. After others it may still wait, or may have succeeded. */
  readonly isFinal: boolean;

  constructor(problem: Problem) {
    const { code, detail, hint = "", retryable = false, final = false, findings = [] } = problem;
    super([detail, ...findings.map(({ at, message }) => `${at} ${message}`)].join("\n"));
    this.code = code;
    this.hint = hint;
    this.isRetryable = retryable;
    this.isFinal = final;
  }
}

export function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  const hint = "Check that the node runs, and that this machine reaches it.";
  const detail = "The server has not answered.";
  return new ApiError({ code: "DISCONNECTED", detail, hint, retryable: true });
}

/** The time of the server. The clock of this machine may be wrong. */
export function serverNowMs(): number {
  return Date.now() + clockAheadMs;
}

/** Rejects unless the status is one of success. */
export async function request(path: string, init: RequestInit): Promise<Response> {
  const response = await fetch(new URL(path, BASE), init).catch((error: unknown) => {
    if ((error as Error).name !== "AbortError") isConnected.value = false;
    throw error;
  });
  const isProblem = response.headers.get("content-type") === "application/problem+json";
  // Any other failure is the answer of a proxy that does not reach the node.
  isConnected.value = response.ok || isProblem;
  if (!response.ok)
    throw isProblem ? new ApiError((await response.json()) as Problem) : asApiError(response);
  const aheadMs = Date.parse(response.headers.get("date") ?? "") - Date.now();
  // The header has whole seconds.
  clockAheadMs = Math.abs(aheadMs) > 3000 ? aheadMs : 0;
  return response;
}

export function jsonRequest(body: unknown): RequestInit {
  const headers = { "content-type": "application/json" };
  return { method: "POST", headers, body: JSON.stringify(body) };
}
