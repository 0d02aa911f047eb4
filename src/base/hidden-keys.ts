/** Hides the keys that people write into URLs, for texts that are shown to others. */

export const HIDDEN = "(hidden)";

/** Services such as Slack and Telegram have the key in the path. Ordinary segments are shorter than this. */
const KEY_SEGMENT = /(?<=\/)[^/]{16,}/g;
/** Scheme, user and password, host, path, and query with fragment. */
const URL_PARTS = /\b([a-z][a-z\d+.-]{0,15}:\/\/)([^\s"/]*@)?([^\s"/?#]*)([^\s"?#]*)([^\s"]*)/gi;

/** Hides user, password, query, fragment and the long path segments of each URL in a text. */
export function withoutUrlKeys(text: string): string {
  return text.replace(
    URL_PARTS,
    (_, scheme: string, login: string | undefined, host: string, path: string, rest: string) =>
      [
        scheme,
        login === undefined ? "" : `${HIDDEN}@`,
        host,
        path.replace(KEY_SEGMENT, HIDDEN),
        rest === "" ? "" : `${rest[0]}${HIDDEN}`,
      ].join(""),
  );
}

/** Returns a setting's value as JSON, without the keys in its URLs. JSON has no undefined, so that becomes null. */
export function settingText(value: unknown, path = ""): string {
  // The node tells these URLs to everybody, and their long segments name tenants.
  if (path === "auth.issuers") return JSON.stringify(value);
  return JSON.stringify(value ?? null, (_, inner: unknown) =>
    typeof inner === "string" ? withoutUrlKeys(inner) : inner,
  );
}
