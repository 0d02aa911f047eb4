/** Forms as multipart/form-data (RFC 7578), the type of forms with files. */
import { host } from "../host.ts";
import { Blob, File, FormData } from "./blob.ts";

const CR = 13;
const DASH = 45;
const SPACE = 32;
const TAB = 9;
export const EMPTY_LINE_BYTES = 4;

/** Returns the offset of the empty line after the headers. */
export function endOfHead(message: Uint8Array): number {
  // A head has no other CR than those at the ends of its lines.
  for (let at = message.indexOf(CR); at >= 0; at = message.indexOf(CR, at + 1)) {
    if (message[at + 2] === CR) return at;
  }
  throw new TypeError("the message has no head");
}

/** Encodes a form as multipart/form-data (RFC 7578). */
export function multipart(form: FormData): Blob {
  const boundary = `----caxton${String(Math.random()).slice(2)}`;
  const parts: (string | Blob)[] = [];
  for (const [name, value] of form) {
    parts.push(
      `--${boundary}\r\nContent-Disposition: form-data; name="${quoted(withLines(name))}"`,
    );
    if (typeof value === "string") parts.push(`\r\n\r\n${withLines(value)}\r\n`);
    else {
      const type = value.type || "application/octet-stream";
      parts.push(
        `; filename="${quoted(value.name)}"\r\nContent-Type: ${type}\r\n\r\n`,
        value,
        "\r\n",
      );
    }
  }
  parts.push(`--${boundary}--\r\n`);
  return new Blob(parts, { type: `multipart/form-data; boundary=${boundary}` });
}

function withLines(text: string): string {
  return text.replace(/\r\n?|\n/g, "\r\n");
}

function quoted(text: string): string {
  return text.replace(/[\r\n"]/g, encodeURIComponent);
}

/** Decodes a form. */
export function formOf(bytes: Uint8Array, boundary: string): FormData {
  const form = new FormData();
  const mark = host.encode(`\r\n--${boundary}`);
  // The first mark needs no line break before it.
  const first = mark.subarray(2);
  let at = isMark(bytes, first, 0) ? first.length : nextMark(bytes, mark, 0) + mark.length;
  while (bytes[at] !== DASH) {
    const end = nextMark(bytes, mark, at);
    // The line break of the next mark also ends the head of a part without content.
    const headEnd = at + endOfHead(bytes.subarray(at, end + 2));
    // A line that begins with a space continues the line before it.
    const head = host.decode(bytes.subarray(at, headEnd)).replace(/\r\n[ \t]+/g, " ");
    const header = (name: string): string | undefined =>
      new RegExp(`\r\n${name} *:([^\r]*)`, "i").exec(head)?.[1]!.trim();
    const sent = bytes.subarray(headEnd + EMPTY_LINE_BYTES, end);
    const isBase64 = header("content-transfer-encoding")?.toLowerCase() === "base64";
    const content = isBase64 ? bytesOfLatin1(atob(host.decode(sent))) : sent;
    const parameters = parametersOf(header("content-disposition") ?? "");
    const name = nameIn(parameters, "name");
    if (name === undefined) throw new TypeError("A part of the form has no name");
    const fileName = nameIn(parameters, "filename");
    const type = header("content-type") ?? "text/plain";
    if (fileName === undefined) form.append(name, host.decode(content));
    else form.append(name, new File([content], fileName, { type }));
    at = end + mark.length;
  }
  return form;
}

function nextMark(bytes: Uint8Array, wanted: Uint8Array, from: number): number {
  for (let at = bytes.indexOf(CR, from); at >= 0; at = bytes.indexOf(CR, at + 1)) {
    if (bytes[at + 2] === DASH && isMark(bytes, wanted, at)) return at;
  }
  throw new TypeError("The form has no end");
}

/** The last mark is followed by two dashes, and the others by spaces and the end of their line. Anything else is content. */
function isMark(bytes: Uint8Array, wanted: Uint8Array, at: number): boolean {
  if (!wanted.every((byte, i) => bytes[at + i] === byte)) return false;
  let after = at + wanted.length;
  if (bytes[after] === DASH && bytes[after + 1] === DASH) return true;
  while (bytes[after] === SPACE || bytes[after] === TAB) after++;
  return bytes[after] === CR;
}

/** Browsers write a backslash as it is, also before the last quote. Other clients escape quotes and backslashes with it. */
const PARAMETER = /;\s*([^\s;=]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"\s*(?=;|$)|"([^"]*)"|([^;]*))/g;

/** Returns the parameters in the value of a header by their lower-case names (RFC 9110, section 5.6.6). */
export function parametersOf(header: string): Map<string, string> {
  const parameters = new Map<string, string>();
  for (const [, name, escaped, plain, token] of header.matchAll(PARAMETER)) {
    const value = escaped?.replace(/\\(["\\])/g, "$1") ?? plain ?? token!.trim();
    if (!parameters.has(name!.toLowerCase())) parameters.set(name!.toLowerCase(), value);
  }
  return parameters;
}

/** Returns the name of a field or file. It may be encoded as in RFC 8187 (`filename*`), in RFC 2047 (.NET), or by a browser. */
function nameIn(parameters: ReadonlyMap<string, string>, name: string): string | undefined {
  const [, charset, encoded] =
    /^(utf-8|iso-8859-1)'[^']*'(.*)$/i.exec(parameters.get(`${name}*`) ?? "") ?? [];
  if (encoded !== undefined) {
    const latin1 = encoded.replace(/%([\da-f]{2})/gi, (_, hex: string) =>
      String.fromCharCode(parseInt(hex, 16)),
    );
    return charset!.length === "utf-8".length ? host.decode(bytesOfLatin1(latin1)) : latin1;
  }
  const value = parameters.get(name);
  const base64 = /^=\?utf-8\?b\?([a-z\d+/]*={0,2})\?=$/i.exec(value ?? "")?.[1];
  if (base64 !== undefined && base64.length % 4 === 0)
    return host.decode(bytesOfLatin1(atob(base64)));
  return value?.replace(/%0A|%0D|%22/gi, decodeURIComponent);
}

function bytesOfLatin1(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
