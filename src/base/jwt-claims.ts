/** Reads JSON Web Tokens without checking them. */
import { itemsOf } from "./config/setting-types.ts";

export type Claims = Readonly<Record<string, unknown>>;

/** Returns the object in the header or payload of a token. Undefined if the part has none. */
export function decodedPart(part = ""): Claims | undefined {
  const json = Buffer.from(part, "base64url").toString().trim();
  // Spares most other texts the cost of an exception.
  if (!json.startsWith("{") || !json.endsWith("}")) return undefined;
  try {
    return JSON.parse(json) as Claims;
  } catch {
    return undefined;
  }
}

/** Returns true if the claims name the issuer and one of its audiences. */
export function isMeantFor(
  { iss, aud }: Claims,
  { url, audience }: { readonly url: string; readonly audience: string },
): boolean {
  return iss === url && itemsOf(audience).some((each) => [aud].flat().includes(each));
}

/** Returns true if a token begins like a JSON Web Token: with a JSON object in base64url, and a dot. */
export function isJwt(token: string): boolean {
  return /^e[wy][\w-]+\./.test(token);
}
