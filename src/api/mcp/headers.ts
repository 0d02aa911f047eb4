/**
 * Compares the headers of an MCP request with its body. Proxies route and authorize by the headers alone, so a header must
 * never say something else than the body, whatever version the request has.
 */
import type { IncomingHttpHeaders } from "node:http";
import { isExactNumber } from "../../base/exact-json.ts";
import { isObject } from "../../base/json-object.ts";
import { RpcError } from "../json-rpc/json-rpc.ts";

const HEADER_MISMATCH = -32_020;

/** Name of a header, and the value that the body has for it. */
export type MirroredValue = readonly [header: string, value: unknown];

/** Throws if a header differs from its value. If headers are required, also throws if a value has no header. */
export function checkHeaders(
  headers: IncomingHttpHeaders,
  values: readonly MirroredValue[],
  areRequired: boolean,
): void {
  for (const [name, value] of values) {
    const sent = decoded(headers[name]);
    const text = textOf(value);
    if (sent === undefined ? !areRequired || !isMirrored(value) : agrees(sent, value)) continue;
    const mismatch = `Header mismatch: ${name} is '${String(sent)}', and the body has '${text}'`;
    throw new RpcError(HEADER_MISMATCH, mismatch, { status: 400 });
  }
}

/** Returns the arguments of a tool that its schema marks with `x-mcp-header`. */
export function mirroredArguments(schema: unknown, given: unknown): MirroredValue[] {
  if (!isObject(schema) || !isObject(schema["properties"])) return [];
  return Object.entries(schema["properties"]).flatMap(([key, property]) => {
    const value = isObject(given) && Object.hasOwn(given, key) ? given[key] : undefined;
    const name = isObject(property) ? property["x-mcp-header"] : undefined;
    if (typeof name !== "string") return mirroredArguments(property, value);
    return [[`mcp-param-${name.toLowerCase()}`, value] as const];
  });
}

/** Returns false for values that clients send no header for. */
function isMirrored(value: unknown): boolean {
  const isUnsafe = isNumber(value) && Math.abs(Number(textOf(value))) > Number.MAX_SAFE_INTEGER;
  return value !== undefined && value !== null && !isUnsafe;
}

function agrees(sent: string, value: unknown): boolean {
  if (value === undefined || value === null) return false;
  if (sent === textOf(value)) return true;
  const isDecimal = isNumber(value) && isMirrored(value) && /^-?\d+(\.\d+)?$/.test(sent);
  return isDecimal && Number(sent) === Number(textOf(value));
}

function isNumber(value: unknown): boolean {
  return typeof value === "number" || isExactNumber(value);
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Decodes the value of a header. Text that is not ASCII is sent in base64. */
function decoded(value: string | string[] | undefined): string | undefined {
  const [, base64] = /^=\?base64\?([A-Za-z0-9+/]*={0,2})\?=$/.exec(String(value)) ?? [];
  return base64 === undefined ? value?.toString() : Buffer.from(base64, "base64").toString();
}
