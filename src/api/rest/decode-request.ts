/** Decodes the path, query, body and headers of a request into the message of its method. */
import type { IncomingHttpHeaders } from "node:http";
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import type { Finding } from "../../base/errors.ts";
import { didYouMean } from "../../base/config/nearest.ts";
import { refuse } from "../service/validate.ts";
import {
  complain,
  decodeJsonMessage,
  decodeText,
  emptyMessage,
  put,
  type RequestMessage,
} from "../json/json-decoder.ts";
import type { JsonBody } from "./request-body.ts";
import type { Match } from "./router.ts";

const IDEMPOTENCY_KEY = "idempotency-key";

export interface RequestParts {
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: JsonBody | undefined;
}

/** Decodes a request. Throws INVALID_ARGUMENT with all findings. */
export function decodeRequest(
  { rule, pathValues }: Match,
  { query, headers, body }: RequestParts,
): RequestMessage {
  const findings: Finding[] = [];
  const { input } = rule.method;
  const request = decodeBody(input, rule.body, body, findings);
  rule.pathFields.forEach((field, i) => {
    put(request, field, decodeText(field, [pathValues[i]!], field.jsonName, findings));
  });
  putQuery(request, rule.queryFields, query, findings);
  putIdempotencyKey(request, headers[IDEMPOTENCY_KEY], findings);
  // Continues after the last event that the client got. Browsers send the header Last-Event-ID when they reconnect.
  // It is newer than a token in the URL, which they repeat.
  const lastEvent = headers["last-event-id"];
  if ("resumeToken" in request && lastEvent !== undefined && lastEvent !== "")
    request["resumeToken"] = String(lastEvent);
  refuse(findings);
  return request;
}

function decodeBody(
  input: DescMessage,
  part: string,
  body: JsonBody | undefined,
  findings: Finding[],
): RequestMessage {
  const { value, text } = body ?? { value: {}, text: "{}" };
  if (part === "*") return decodeJsonMessage(input, value, "", findings, text);
  const request = emptyMessage(input);
  const field = input.fields.find(({ name }) => name === part);
  if (field === undefined) {
    if (body !== undefined) complain(findings, { at: "body", message: "is not allowed here" });
  } else if (field.fieldKind === "message") {
    request[field.localName] = decodeJsonMessage(field.message, value, "", findings, text);
  }
  return request;
}

function putQuery(
  request: RequestMessage,
  known: readonly DescField[],
  query: URLSearchParams,
  findings: Finding[],
): void {
  for (const [name, values] of Map.groupBy(query, ([name]) => name)) {
    const field = known.find(({ jsonName }) => jsonName === name);
    if (field === undefined) {
      const names = known.map(({ jsonName }) => jsonName);
      const hint = didYouMean(name, names);
      const message = "is not a query parameter here";
      complain(findings, { at: name, message, ...(hint !== undefined && { hint }) });
    } else {
      const texts = values.map(([, text]) => text);
      put(request, field, decodeText(field, texts, name, findings));
    }
  }
}

/**
 * Uses the header Idempotency-Key as the id of the message, so that a repeated request is recognised as a duplicate.
 * In a batch, each message without an id gets the key and its position.
 */
function putIdempotencyKey(
  request: RequestMessage,
  key: string | string[] | undefined,
  findings: Finding[],
): void {
  if (key === undefined) return;
  const calls = (request["calls"] ?? []) as { message?: { id: string } }[];
  for (const [i, call] of calls.entries()) {
    if (call.message?.id === "" && key !== "") call.message.id = `${String(key)}.${i}`;
  }
  const message = request["message"] as { id?: string } | undefined;
  if (message?.id === undefined) return;
  if (message.id !== "" && message.id !== key) {
    complain(findings, { at: "id", message: "differs from the header Idempotency-Key" });
  }
  message.id = String(key);
}
