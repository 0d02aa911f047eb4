/** The setting auth.issuers: the OpenID and OAuth2 providers whose tokens the node accepts. */
import * as z from "zod";
import { isSafeUrl } from "../safe-url.ts";
import { count, filePath, itemsOf, shortName } from "./setting-types.ts";

const ISSUERS_MAX = 16;
export const DEFAULT_SCOPES = "openid profile email offline_access";

const text = z.string().min(1).max(1024);
const claimValue = z.union([text, z.array(text).min(1)], {
  error: "must be a text or a list of texts; put numbers, true and false in quotes",
});

const issuerSchema = z.strictObject({
  name: shortName(
    "Name of the issuer in grants: `user@NAME:…`, `group@NAME:…`. For the name `default` they are `user:…` and `group:…`.",
  ).default("default"),
  url: text
    .refine((url) => isSafeUrl(url) && !/[?#@\s]|\/\.well-known\//.test(url), {
      error:
        "must be a URL such as https://login.example.org/realms/staff, without a query or /.well-known; http:// is only for loopback",
    })
    .meta({
      description: "URL of the issuer, exactly as in the claim `iss` of its tokens.",
      defaultText: "required",
    }),
  audience: text
    .refine((list) => itemsOf(list).length > 0, { error: "must name an audience" })
    .meta({
      description:
        "Value that the claim `aud` must contain, or several with commas between them, of which one is enough.",
      defaultText: "required",
    }),
  audienceClaim: text.optional().meta({
    description:
      "Claim that stands for `aud` in tokens without one, such as `client_id` for Amazon Cognito.",
  }),
  clientId: text.optional().meta({
    description: "Public client at the issuer with which `caxton login` logs in.",
  }),
  publicClientSecret: text.optional().meta({
    description:
      "Secret of this client, if the issuer demands one even of desktop applications, as Google does. The node shows it to anonymous callers.",
  }),
  scopes: text.optional().meta({
    description: "Scopes that `caxton login` and MCP clients ask for, separated by spaces.",
    defaultText: `\`${DEFAULT_SCOPES}\`; the last only if the issuer supports it`,
  }),
  userClaim: text.default("sub").meta({
    description: "Claim with the user's name. Choose one that users can't change.",
  }),
  groupsClaim: text.default("groups").meta({
    description: "Claim with the user's groups. Dots lead into objects: `realm_access.roles`.",
  }),
  requiredClaims: z.record(text, claimValue).default({}).meta({
    description:
      "Claims that each token must have, each with a value or a list of allowed values. For issuers that sign for other customers too.",
  }),
  routesOnly: z.boolean().optional().meta({
    description:
      "Whether its users are only end users of routes that name it in `users`. The API then refuses its tokens, and needs no login because of it.",
    defaultText: "false",
  }),
  caFile: filePath("File with authorities that are trusted for this issuer's HTTPS too, PEM."),
  clockToleranceMs: count(
    0,
    600_000,
    60_000,
    "Difference between the clocks of issuer and node that is allowed for the times in a token.",
  ),
});

export type IssuerConfig = Readonly<z.output<typeof issuerSchema>>;

/** Returns the issuers at which callers of the API log in. */
export function apiIssuers(issuers: readonly IssuerConfig[]): IssuerConfig[] {
  return issuers.filter(({ routesOnly }) => routesOnly !== true);
}

export const issuersSchema = z
  .array(issuerSchema)
  .max(ISSUERS_MAX)
  .superRefine((issuers, context) => {
    for (const key of ["name", "url"] as const) {
      for (const [index, { [key]: input }] of issuers.entries()) {
        if (issuers.findIndex((other) => other[key] === input) === index) continue;
        const message = `is the same as that of an earlier issuer; each needs its own ${key}`;
        context.addIssue({ code: "custom", path: [index, key], message, input });
      }
    }
  })
  .default([])
  .meta({
    description:
      "OpenID and OAuth2 providers whose tokens are accepted. Every call then needs a login. In a variable or in `--set`, write the list as JSON or YAML: `[{url: https://login.example.org, audience: caxton}]`.",
  });
