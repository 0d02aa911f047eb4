/** Finds routes that won't work as their author expects. They get warnings, not errors, because earlier releases have accepted such routes. */
import type { Finding } from "../../base/errors.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";
import { APP_FEATURE, LARGE_BODIES_FEATURE } from "../message/large-bodies.ts";
import type { AgentManifest } from "./manifest.ts";

/**
 * Bytes of memory needed for each byte of JSON that the AI SDK reads and passes on to a model. The measured value is 16. A single character
 * outside Latin-1 makes the whole string use two bytes per character.
 */
const BODY_COPIES = 18;
/** Pages of memory that a program with the AI SDK needs without any request body. */
const PROGRAM_PAGES = 160;
/** The highest `memoryPagesMax` that a manifest may set, and the largest body that is certain to fit into that much memory. */
const PAGES_MOST = 16_384;
const BODY_BYTES_MOST = Math.floor(((PAGES_MOST - PROGRAM_PAGES) * PAGE_BYTES) / BODY_COPIES);

const NO_ROUTE: Finding = {
  at: "spec.http",
  message: "has no route, so no request reaches the agent's web application",
  hint: "Add a route, such as: http: [{ method: ANY, path: /*, public: true }]",
};

/** `features` are the features that the SDK of the deployed code has declared. */
export function routeWarnings(
  { http, limits }: AgentManifest,
  features: readonly string[],
): Finding[] {
  if (http.length === 0) return features.includes(APP_FEATURE) ? [NO_ROUTE] : [];
  const { messageBytesMax, effectsBytesMax, memoryPagesMax } = limits;
  return http.flatMap(({ bodyBytesMax = 0, websocket }, index) => {
    if (bodyBytesMax <= Math.min(messageBytesMax, effectsBytesMax)) return [];
    const at = `spec.http.${index}.bodyBytesMax`;
    if (websocket === true || !features.includes(LARGE_BODIES_FEATURE)) {
      if (bodyBytesMax <= messageBytesMax) return [];
      const why = websocket
        ? "a WebSocket takes single messages"
        : "only the kits for TypeScript and Python take a body in parts, and unchanged source keeps the kit of its first deployment";
      return {
        at,
        message: `is ${bodyBytesMax}, but more than ${messageBytesMax} bytes are refused: ${why}`,
        hint: "Raise spec.limits.messageBytesMax, or lower bodyBytesMax.",
      };
    }
    const pages = Math.ceil((BODY_COPIES * bodyBytesMax) / PAGE_BYTES) + PROGRAM_PAGES;
    if (pages <= memoryPagesMax) return [];
    const memoryBytes = memoryPagesMax * PAGE_BYTES;
    const effect =
      bodyBytesMax >= memoryBytes
        ? "such a body can't fit, and gets the status 413"
        : `JSON needs up to ${BODY_COPIES} times its size while it is read and passed on, and a form 5 times`;
    return {
      at,
      message: `is ${bodyBytesMax}, but an actor has ${memoryBytes} bytes of memory: ${effect}`,
      hint:
        pages > PAGES_MOST
          ? `Lower bodyBytesMax to ${BODY_BYTES_MOST}, and set spec.limits.memoryPagesMax to ${PAGES_MOST}.`
          : `Set spec.limits.memoryPagesMax to ${pages}, or lower bodyBytesMax.`,
    };
  });
}
