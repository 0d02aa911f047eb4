/** Hides the keys that people write into URLs and manifests, for texts that are shown to others. */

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

/** Shorter values of a manifest are likely to be ordinary words, which would be hidden all over the log. */
const KEY_LENGTH_MIN = 8;
/** Tokens of a node, JSON Web Tokens, credentials of HTTP, and the last segment of an event's path, with which anybody can settle it. */
const TOKEN =
  /caxton_[0-9a-f]{56}|caxton_user_[\w.-]+|(?<![\w-])e[wy][\w-]{10,}\.e[wy][\w-]{10,}(?:\.[\w-]*)?|(?<=\b(?:Bearer|Basic) )[\w.~+/=-]{8,}|(?<=\/events\/(?:[^\s/"]{1,800}\/){3})[^\s/"]+/g;

interface KeyedManifest {
  readonly config: Readonly<Record<string, string>>;
  readonly egress: readonly { readonly headers: Readonly<Record<string, string>> }[];
}

/**
 * Returns a function that hides keys in any text, such as a log line or the reason of a failure: tokens, the keys in URLs,
 * and the values that these manifests give to configuration and headers.
 */
export function keyHider(manifests: readonly KeyedManifest[]): (text: string) => string {
  const values = manifests.flatMap(valuesOf);
  // A value may contain another one, so the longest comes first.
  const keys = [...new Set(values)]
    .filter(({ length }) => length >= KEY_LENGTH_MIN)
    .sort((a, b) => b.length - a.length);
  // URLs come first: a value may be the start of one, without which it is not recognised.
  return (text) =>
    keys.reduce(
      (rest, key) => rest.replaceAll(key, HIDDEN),
      withoutUrlKeys(text).replace(TOKEN, HIDDEN),
    );
}

function valuesOf({ config, egress }: KeyedManifest): string[] {
  // A header often has a word before its key, such as `Bearer`.
  const words = egress.flatMap(({ headers }) =>
    Object.values(headers).flatMap((v) => v.split(" ")),
  );
  return [...Object.values(config), ...words.filter((word) => !word.includes("{{"))];
}
