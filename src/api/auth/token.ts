/**
 * The text of a token: `caxton_`, 48 random hex digits, and 8 digits of a checksum.
 *
 * Secret scanners find tokens by the prefix. The checksum tells a mistyped token from a revoked one.
 */
import { hash, randomBytes } from "node:crypto";
import { unescape } from "node:querystring";
import { crc32 } from "node:zlib";

const PREFIX = "caxton_";
/** Start of the tokens in user-tokens.ts. */
export const USER_TOKEN_PREFIX = `${PREFIX}user_`;
const RANDOM_BYTES = 24;
const CHECKSUM_LENGTH = 8;
const LENGTH = PREFIX.length + 2 * RANDOM_BYTES + CHECKSUM_LENGTH;
/** Also matches tokens that are cut or mistyped, because they give most of a token away. */
const TOKEN_LIKE = new RegExp(
  `bearer +${PREFIX}|${PREFIX}[0-9a-f]{32}|${USER_TOKEN_PREFIX}[0-9a-f]{16}`,
  "i",
);

export function newToken(): string {
  const text = PREFIX + randomBytes(RANDOM_BYTES).toString("hex");
  return text + checksumOf(text);
}

/**
 * Returns the hash under which a token is stored. A fast hash is enough, because 24 random bytes can't be guessed.
 */
export function sha256Of(token: string): string {
  return hash("sha256", token);
}

/** Returns what is wrong with the text of an unknown token. */
export function faultOf(token: string): string {
  if (token.startsWith(USER_TOKEN_PREFIX)) {
    return "The token is for an end user, so it counts only at routes with the key users.";
  }
  if (!token.startsWith(PREFIX)) {
    return `The token is unknown. Tokens of 'caxton auth token create' begin with ${PREFIX}.`;
  }
  if (token.length !== LENGTH) {
    return `The token is not complete: it has ${token.length} characters instead of ${LENGTH}.`;
  }
  if (!token.endsWith(checksumOf(token.slice(0, -CHECKSUM_LENGTH)))) {
    return "The token has a wrong character.";
  }
  return "The token is unknown: it was revoked, or belongs to another server.";
}

/**
 * Returns true if a text contains a token: as it is, percent-encoded, or in the credentials of the scheme Basic. The
 * operator's token can have any form, so the caller has to name it. `hasLogin` finds the tokens of issuers.
 */
export function revealsToken(
  text: string,
  operatorToken: string | undefined,
  hasLogin: (form: string) => boolean = () => false,
): boolean {
  const forms = text.includes("%") ? [text, unescape(text)] : [text];
  const credentials = /\bbasic +([\w+/=-]+)/i.exec(text)?.[1];
  if (credentials !== undefined) forms.push(Buffer.from(credentials, "base64").toString());
  return forms.some(
    (form) =>
      TOKEN_LIKE.test(form) ||
      hasLogin(form) ||
      (operatorToken !== undefined && has(form, operatorToken)),
  );
}

/** Like `text.includes(secret)`, but takes the same time however much of the secret a stranger has guessed. */
function has(text: string, secret: string): boolean {
  for (let at = 0; at + secret.length <= text.length; at++) {
    let difference = 0;
    for (let i = 0; i < secret.length; i++) {
      difference |= text.charCodeAt(at + i) ^ secret.charCodeAt(i);
    }
    if (difference === 0) return true;
  }
  return false;
}

function checksumOf(text: string): string {
  return crc32(text).toString(16).padStart(CHECKSUM_LENGTH, "0");
}
