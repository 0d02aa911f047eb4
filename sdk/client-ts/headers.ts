import { Metadata } from "@grpc/grpc-js";

/** The limit of the server. With a much longer token, HTTP/2 would fail the call without a reason. */
const TOKEN_LENGTH_MAX = 64 * 1024;

/** A token, or a function that gives one. */
export type Token = string | (() => string | Promise<string>) | undefined;

/** Returns the headers of a call with this token. */
export function headersOf(token: string | undefined): Metadata {
  const headers = new Metadata();
  // A token that was read from a file ends with a newline.
  const secret = token?.trim() ?? "";
  // The error of grpc-js would show the token.
  if (/[^ -~]/.test(secret)) {
    throw new RangeError("The token has a line break or a character that is not ASCII.");
  }
  if (secret.length > TOKEN_LENGTH_MAX) {
    const fix = "Let the issuer put fewer groups into it.";
    throw new RangeError(`The token has more than ${TOKEN_LENGTH_MAX} characters. ${fix}`);
  }
  if (secret !== "") headers.set("authorization", `Bearer ${secret}`);
  return headers;
}

/** Returns a function that gives the headers for the token of the moment. It checks a token only when it is new. */
export function changingHeaders(token: () => string | Promise<string>): () => Promise<Metadata> {
  let last = { text: "", headers: headersOf("") };
  return async () => {
    const text = await token();
    if (text !== last.text) last = { text, headers: headersOf(text) };
    return last.headers;
  };
}
