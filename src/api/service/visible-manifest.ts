/** Says which values of a manifest are contents. A new key of the manifest does not compile without a row here. */
import type { AgentManifest } from "../../actors/agent/index.ts";

/** A row has the paths of the contents below its key. `*` is each item or value. */
const CONTENTS: Readonly<Record<keyof AgentManifest, readonly string[]>> = {
  namespace: [],
  name: [],
  description: [],
  durability: [],
  reentrant: [],
  expireAfterIdleMs: [],
  cancelGraceMs: [],
  limits: [],
  attemptsMax: [],
  backoff: [],
  supervision: [],
  upgrade: [],
  history: [],
  config: ["*"],
  flags: [],
  variantFlags: [],
  callers: [],
  requestsTo: [],
  subscribe: [],
  publish: [],
  egress: ["*.headers.*"],
  schedules: ["*.content"],
  tools: ["*.content"],
  http: [],
  quota: [],
};

const PATHS = Object.entries(CONTENTS).flatMap(([key, paths]) =>
  paths.map((path) => [key, ...path.split(".")]),
);

/** Matches the start of a line of `Difference` that has contents, such as `spec.egress[0].headers.x-key: `. */
const CONTENTS_LINE = new RegExp(
  `^spec\\.(?:${PATHS.map((path) => path.join("\\.").replaceAll("\\.*", "(?:\\[\\d+\\]|\\..*?)")).join("|")})(?:[.[].*?)?: `,
  "s",
);

/** Passes the contents of a compiled manifest, or of its form in the API, through `shown`. */
export function mapContents<M extends object>(manifest: M, shown: (value: unknown) => unknown): M {
  const mapped = (value: unknown, [step, ...rest]: readonly string[]): unknown => {
    if (step === undefined) return shown(value);
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => mapped(item, rest));
    const entries = Object.entries(value).map(([key, inner]: [string, unknown]) => [
      key,
      step === "*" || step === key ? mapped(inner, rest) : inner,
    ]);
    return Object.fromEntries(entries);
  };
  return PATHS.reduce<unknown>(mapped, manifest) as M;
}

/** Like `mapContents`, for the lines in which a dry run compares manifests. */
export function mapContentLines(text: string, shown: (value: string) => string): string {
  const lines = text.split(/\n(?=spec\.|$)/).map((line) => {
    const [start] = CONTENTS_LINE.exec(line) ?? [];
    return start === undefined ? line : start + shown(line.slice(start.length));
  });
  return lines.join("\n");
}
