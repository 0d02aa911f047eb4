/**
 * Makes the span of an agent's HTTP call, with OpenTelemetry's attributes for HTTP clients and for models. It has no path, query, header
 * or body, because those may contain credentials and users' text.
 */
import { asBuffer } from "../../base/bytes.ts";
import { newSpanId, type Span, type TraceContext } from "../../base/tracing/trace.ts";
import type { HttpRequest } from "./http-message.ts";
import type { ModelTokens } from "./limits/model-tokens.ts";

/** The first match counts. A path that names the model has it as its group. */
const MODEL_APIS: readonly (readonly [path: RegExp, provider: string, operation: string])[] = [
  [/\/(?:chat\/completions|responses)$/, "openai", "chat"],
  [/\/completions$/, "openai", "text_completion"],
  [/\/embeddings$/, "openai", "embeddings"],
  [/\/v1\/messages$/, "anthropic", "chat"],
  [/\/models\/([^/]+):(?:streamG|g)enerateContent$/, "gcp.gemini", "generate_content"],
  [/\/models\/([^/]+):(?:embedContent|batchEmbedContents)$/, "gcp.gemini", "embeddings"],
];
const MODEL_NAME = /^[\w.:/@-]{1,128}$/;
const MODEL_MEMBER = /^"model"\s*:\s*"([^"]*)"/;
const MODEL_MEMBER_BYTES_MAX = 160;
const [QUOTE, BACKSLASH, OPEN_BRACE, CLOSE_BRACE] = Buffer.from('"\\{}');

export class CallSpan {
  readonly #parent: TraceContext;
  readonly #startMs = Date.now();
  readonly #attributes: Record<string, Span["attributes"][string]>;
  #name = "HTTP";
  #isModelCall = false;
  #status = 0;

  constructor(parent: TraceContext, actor: string) {
    this.#parent = parent;
    this.#attributes = { "caxton.actor": actor };
  }

  requested({ method, url, body }: HttpRequest): void {
    this.#name = method;
    Object.assign(this.#attributes, {
      "http.request.method": method,
      "server.address": url.hostname,
      "server.port": BigInt(url.port || (url.protocol === "https:" ? 443 : 80)),
    });
    const [path, provider, operation] = MODEL_APIS.find(([each]) => each.test(url.pathname)) ?? [];
    const model = path && (path.exec(url.pathname)![1] ?? modelIn(asBuffer(body)));
    if (method !== "POST" || model === undefined || !MODEL_NAME.test(model)) return;
    this.#name = `${operation!} ${model}`;
    this.#isModelCall = true;
    Object.assign(this.#attributes, {
      "gen_ai.operation.name": operation,
      "gen_ai.provider.name": provider,
      "gen_ai.request.model": model,
    });
  }

  attempted(count: number): void {
    this.#attributes["caxton.attempts"] = BigInt(count);
  }

  answered(status: number): void {
    this.#status = status;
    this.#attributes["http.response.status_code"] = BigInt(status);
  }

  /** `outcome` is that of an EndedHttpCall. */
  end(outcome: string, tokens: ModelTokens): Span {
    const attributes = this.#attributes;
    const byStatus = this.#status >= 400 ? String(this.#status) : undefined;
    const error = /^\dxx$/.test(outcome) ? byStatus : outcome;
    if (error !== undefined) attributes["error.type"] = error;
    for (const [kind, count] of Object.entries(this.#isModelCall ? tokens.usage : {}))
      if (count > 0) attributes[`gen_ai.usage.${kind}_tokens`] = BigInt(count);
    const { traceId, spanId: parentId } = this.#parent;
    const times = { startMs: this.#startMs, endMs: Math.max(this.#startMs, Date.now()) };
    const ids = { traceId, spanId: newSpanId(), parentId };
    return { ...ids, ...times, name: this.#name, kind: "client", attributes, error };
  }
}

/** Returns the member `model` of a JSON object. A nested one may be a user's data, and parsing would copy a body of many MB. */
function modelIn(json: Buffer): string | undefined {
  for (let at = 0, depth = 0; at < json.length; at++) {
    if (json[at] === OPEN_BRACE) depth++;
    if (json[at] === CLOSE_BRACE) depth--;
    if (json[at] !== QUOTE) continue;
    const member = depth === 1 ? json.toString("latin1", at, at + MODEL_MEMBER_BYTES_MAX) : "";
    const model = MODEL_MEMBER.exec(member)?.[1];
    if (model !== undefined) return model;
    do at = json.indexOf(QUOTE!, at + 1);
    while (at > 0 && isEscaped(json, at));
    if (at < 0) break;
  }
  return undefined;
}

function isEscaped(json: Buffer, at: number): boolean {
  let from = at;
  while (json[from - 1] === BACKSLASH) from--;
  return (at - from) % 2 === 1;
}
