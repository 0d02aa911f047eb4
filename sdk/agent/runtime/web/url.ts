/**
 * Defines URL. The host parses the URLs, because every version of Node.js gives the result that the URL standard
 * defines.
 */
import { host } from "../host.ts";
import { define } from "./define.ts";
import { CHANGED, PAIRS, URLSearchParams, pairsOf } from "./url-search-params.ts";

/** Names of the parts, in the order in which the host returns the parts. */
const PARTS = [
  ...["href", "origin", "protocol", "username", "password", "host"],
  ...["hostname", "port", "pathname", "search", "hash"],
];
const HREF = 0;
const SEARCH = PARTS.indexOf("search");

export class URL {
  #parts: readonly string[];
  readonly searchParams = new URLSearchParams();

  constructor(url: unknown, base?: unknown) {
    this.#parts = parse(url, base);
    this.#takeSearch();
    this.searchParams[CHANGED] = () => {
      this.#change("search", String(this.searchParams));
    };
  }

  static canParse(url: unknown, base?: unknown): boolean {
    return host.parseUrl(String(url), textOf(base)) !== undefined;
  }

  static parse(url: unknown, base?: unknown): URL | null {
    return URL.canParse(url, base) ? new URL(url, base) : null;
  }

  toString(): string {
    return this.#parts[HREF]!;
  }

  toJSON(): string {
    return this.#parts[HREF]!;
  }

  get [Symbol.toStringTag](): string {
    return "URL";
  }

  #change(part: string, value: string): void {
    this.#parts = host.changeUrl(this.#parts[HREF]!, part, value).split("\n");
  }

  #takeSearch(): void {
    this.searchParams[PAIRS] = pairsOf(this.#parts[SEARCH]);
  }

  static {
    for (const [i, part] of PARTS.entries()) {
      Object.defineProperty(URL.prototype, part, {
        get(this: URL) {
          return this.#parts[i];
        },
        set(this: URL, value: unknown) {
          if (part === "origin") return;
          if (part === "href") this.#parts = parse(value);
          else this.#change(part, String(value));
          if (part === "href" || part === "search") this.#takeSearch();
        },
        enumerable: true,
        configurable: true,
      });
    }
  }
}

/** Returns the whole URL in its standard form. Throws if it is invalid. */
export function hrefOf(url: unknown): string {
  const lines = linesOf(url);
  return lines.slice(0, lines.indexOf("\n"));
}

function parse(url: unknown, base?: unknown): string[] {
  return linesOf(url, base).split("\n");
}

function linesOf(url: unknown, base?: unknown): string {
  const lines = host.parseUrl(String(url), textOf(base));
  if (lines !== undefined) return lines;
  throw Object.assign(new TypeError("Invalid URL"), {
    code: "ERR_INVALID_URL",
    input: String(url),
  });
}

function textOf(base: unknown): string {
  return base === undefined ? "" : (base as string | URL).toString();
}

define({ URL });
