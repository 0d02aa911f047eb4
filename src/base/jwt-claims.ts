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
  claims: Claims,
  issuer: {
    readonly url: string;
    readonly audience: string;
    readonly audienceClaim?: string | undefined;
  },
): boolean {
  const named = [audienceOf(claims, issuer.audienceClaim)].flat();
  return (
    claims["iss"] === issuer.url && itemsOf(issuer.audience).some((each) => named.includes(each))
  );
}

/** `aud` wins: a token that our client has got for another service is not for us. */
export function audienceOf(claims: Claims, audienceClaim = "aud"): unknown {
  return claims["aud"] ?? claims[audienceClaim];
}

/** Returns true if a token begins like a JSON Web Token: with a JSON object in base64url, and a dot. */
export function isJwt(token: string): boolean {
  return /^e[wy][\w-]+\./.test(token);
}
