/** Subjects: the names by which grants select callers, such as `token:ci` or `group:shop`. */

const ISSUER = "(?:@[a-z0-9-]{1,63})?";
const NAME = "[^\\p{Cc}]{1,256}";
const SUBJECT = new RegExp(
  `^(?:token:[a-z0-9-]{1,63}|(?:cert|nats|(?:user|group)${ISSUER}):${NAME}|users${ISSUER})$`,
  "u",
);

export const SUBJECT_FORMS =
  "token:NAME, user:NAME, group:NAME, users, cert:NAME or nats:ACCOUNT; with another issuer than the default one, such as ci: user@ci:NAME, group@ci:NAME or users@ci";

/** Name of the issuer whose subjects have no `@ISSUER`. */
export const DEFAULT_ISSUER = "default";

/** Returns the name of the issuer in the subject of a user or of a group. */
export function issuerOf(subject: string): string {
  return /^\w+@([^:]+)/.exec(subject)?.[1] ?? DEFAULT_ISSUER;
}

/** Returns the only spelling of a subject that grants store, or undefined if the text is no subject. */
export function canonicalSubject(text: string): string | undefined {
  if (!SUBJECT.test(text)) return undefined;
  return text.replace(new RegExp(`^(users?|group)@${DEFAULT_ISSUER}(?=:|$)`), "$1");
}
