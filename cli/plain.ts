/** Converts answers of the API to plain values for JSON and YAML: enums to short names, bytes to text or base64. */
import { isUtf8 } from "node:buffer";
import { type ExactNumber, parseExactly } from "../src/base/exact-json.ts";

const ENUM_PREFIX =
  /^(ACTOR_ORDER|ACTOR_STATUS|AGENT_STATUS|CANCEL_OUTCOME|DEPLOY_STAGE_NAME|FLAG_VERDICT|HISTORY_STEP_KIND|LOG_LEVEL|OUTDATED_REASON|REHEARSAL_FINDING_KIND|SUPERVISOR_NODE_KIND|TRACE_EFFECT_KIND|TRACE_EVENT_KIND|WAIT_KIND)_/;

type Plain = string | number | ExactNumber | boolean | null | Plain[] | { [key: string]: Plain };

/** The fields of the API whose type is an enum. Elsewhere `reason` is a text, so it is named with the field above it. */
const ENUM_FIELDS = new Set([
  "kind",
  "level",
  "order",
  "outcome",
  "stage",
  "status",
  "verdict",
  "outdatedActors.reason",
]);
/** The maps of texts. Users choose their keys, which are no fields. */
const TEXT_MAPS = new Set(["config", "facts", "files", "headers", "keys", "runtime"]);

/** JSON of a user, which `plain` parses and leaves as it is. */
export class JsonText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export function plain(value: unknown): Plain {
  return plainIn(value, "", "");
}

/** `field` has the value, and `above` has the object with that field. */
function plainIn(value: unknown, field: string, above: string): Plain {
  if (value instanceof JsonText) return parseExactly(value.text) as Plain;
  if (typeof value === "string") {
    const isEnum = ENUM_FIELDS.has(field) || ENUM_FIELDS.has(`${above}.${field}`);
    return isEnum && !TEXT_MAPS.has(above) ? enumName(value) : value;
  }
  if (typeof value === "number" || typeof value === "boolean") return value;
  if (Array.isArray(value)) return value.map((item) => plainIn(item, field, above));
  if (typeof value === "object" && value !== null) return plainObject(value, field);
  return null;
}

/** Shortens the name of an enum value, such as `ACTOR_STATUS_IDLE` to `idle`. Returns other texts unchanged. */
export function enumName(value: string): string {
  return ENUM_PREFIX.test(value) ? value.replace(ENUM_PREFIX, "").toLowerCase() : value;
}

function plainObject(value: object, field: string): Plain {
  const contentType = "contentType" in value ? String(value.contentType) : "text/plain";
  const result: { [key: string]: Plain } = {};
  for (const [key, inner] of Object.entries(value)) {
    if (inner instanceof Uint8Array) Object.assign(result, plainBytes(key, inner, contentType));
    else if (inner !== undefined) result[key] = plainIn(inner, key, field);
  }
  return result;
}

function plainBytes(key: string, bytes: Uint8Array, contentType: string): Record<string, Plain> {
  const text = textOf(bytes);
  if (text === undefined) return { [`${key}Base64`]: Buffer.from(bytes).toString("base64") };
  if (!contentType.includes("json")) return { [key]: text };
  try {
    return { [key]: parseExactly(text) as Plain };
  } catch {
    return { [key]: text };
  }
}

/** Decodes bytes as UTF-8. Returns undefined if the bytes are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? Buffer.from(bytes).toString("utf8") : undefined;
}
