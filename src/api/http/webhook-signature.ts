/**
 * Checks the signatures of webhooks. Each scheme is an HMAC-SHA256 over the body, most also over a time, so that an old
 * request can't be sent again. Each scheme also knows where its senders put the id of an event.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import type { RequestSignature } from "../../actors/agent/index.ts";
import { CaxtonError } from "../../base/errors.ts";
import { isObject } from "../../base/json-object.ts";

/** Largest difference between the time in a request and the clock of the node. */
const AGE_MS_MAX = 300_000;

/** Signature of a request, as its headers contain it. */
interface Claim {
  /** Text that the sender has signed together with the body. It comes before the body. */
  readonly prefix: string;
  readonly signatures: readonly Buffer[];
  /** Time of the request in seconds since 1970. Undefined if the scheme has none. */
  readonly atS?: string | undefined;
}

type HeaderOf = (name: string) => string | undefined;

interface Webhook {
  readonly header: HeaderOf;
  readonly body: Buffer;
}

interface Scheme {
  readonly id: (webhook: Webhook) => string | undefined;
  readonly claim: (header: HeaderOf) => Claim;
  readonly key?: (secret: string) => Buffer | string;
}

const SCHEMES: Readonly<Record<RequestSignature["scheme"], Scheme>> = {
  // https://docs.github.com/en/webhooks/using-webhooks/validating-webhook-deliveries
  github: {
    id: ({ header }) => header("x-github-delivery"),
    claim: (header) => ({
      prefix: "",
      signatures: valuesOf(header("x-hub-signature-256"), "sha256", "hex"),
    }),
  },
  // https://docs.stripe.com/webhooks#verify-manually
  stripe: {
    id: ({ body }) => fieldOf(body, "id"),
    claim: (header) => {
      const text = header("stripe-signature");
      const atS = /(?:^|,) *t=(\d+)/.exec(text ?? "")?.[1] ?? "";
      return { atS, prefix: `${atS}.`, signatures: valuesOf(text, "v1", "hex") };
    },
  },
  // https://docs.slack.dev/authentication/verifying-requests-from-slack
  slack: {
    // Commands and interactions are forms without an id. Slack does not repeat them.
    id: ({ body }) => fieldOf(body, "event_id"),
    claim: (header) => {
      const atS = header("x-slack-request-timestamp") ?? "";
      const signatures = valuesOf(header("x-slack-signature"), "v0", "hex");
      return { atS, prefix: `v0:${atS}:`, signatures };
    },
  },
  // https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md
  standard: {
    id: ({ header }) => header("webhook-id") ?? header("svix-id"),
    claim: (header) => {
      // Services that send with Svix, on which the specification is based, have its name in their headers.
      const value = (name: string) => header(`webhook-${name}`) ?? header(`svix-${name}`);
      const atS = value("timestamp") ?? "";
      const text = value("signature")?.replaceAll("v1,", "v1=").replaceAll(" ", ",");
      const signatures = valuesOf(text, "v1", "base64");
      return { atS, prefix: `${value("id") ?? ""}.${atS}.`, signatures };
    },
    key: (secret) => Buffer.from(secret.replace(/^whsec_/, ""), "base64"),
  },
};

/** Returns the values of one name in a list such as `t=1,v1=ab,v1=cd`. */
function valuesOf(list: string | undefined, name: string, encoding: "hex" | "base64"): Buffer[] {
  const items = (list ?? "").split(",").map((item) => item.trim());
  return items
    .filter((item) => item.startsWith(`${name}=`))
    .map((item) => Buffer.from(item.slice(name.length + 1), encoding));
}

/** Returns a text at the top level of a body in JSON. */
function fieldOf(body: Buffer, name: string): string | undefined {
  try {
    const event: unknown = JSON.parse(body.toString());
    const value = isObject(event) ? event[name] : undefined;
    return typeof value === "string" && value !== "" ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the id of a webhook's event, which is the same when the webhook is sent again. Undefined if it has none. */
export function eventIdOf({ scheme }: RequestSignature, webhook: Webhook): string | undefined {
  return SCHEMES[scheme].id(webhook);
}

/** Throws SIGNATURE_INVALID if the request is not signed with the secret, or is too old. */
export function checkSignature(
  { scheme }: RequestSignature,
  secret: string,
  request: Webhook & { readonly nowMs: number },
): void {
  const { claim, key = (text: string) => text } = SCHEMES[scheme];
  const { prefix, signatures, atS } = claim(request.header);
  const expected = createHmac("sha256", key(secret)).update(prefix).update(request.body).digest();
  const isSigned = signatures.some(
    (given) => given.length === expected.length && timingSafeEqual(given, expected),
  );
  if (!isSigned) throw new CaxtonError("SIGNATURE_INVALID");
  if (atS === undefined) return;
  const ageMs = Math.abs(request.nowMs - Number(atS) * 1000);
  if (ageMs <= AGE_MS_MAX) return;
  const text = `The request was signed ${Math.round(ageMs / 1000)} s from now; ${AGE_MS_MAX / 1000} s are allowed.`;
  throw new CaxtonError("SIGNATURE_INVALID", text);
}
