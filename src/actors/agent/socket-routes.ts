/** The settings of the routes in spec.http that accept WebSockets. */
import * as z from "zod";
import { type Finding, invalidManifest } from "../../base/errors.ts";

export const socketLimitsSchema = z
  .strictObject({
    max: z.int().min(1).max(1_000_000).default(10_000).meta({
      description:
        "Sockets of this route on each node, with those that may still resume. More are refused.",
    }),
    messagesPerSecond: z.int().min(1).max(100_000).default(100).meta({
      description:
        "Messages that the node takes from one socket in a second. A faster client has to wait.",
    }),
    unreadBytesMax: z.int().min(1024).max(268_435_456).default(2_097_152).meta({
      description:
        "Bytes that wait in the node for one client. A client that leaves more unread is disconnected. Unless it is below the default, messages above 1 MiB may take another 64 MiB.",
    }),
    resumeMs: z.int().min(0).max(3_600_000).default(30_000).meta({
      description:
        "Time for the browser client to resume its socket after a lost connection. Then the actor learns that it is closed.",
    }),
  })
  .meta({ description: "Limits of a route with `websocket: true`. See docs/agents/rooms.md." });

export type SocketLimits = Readonly<z.output<typeof socketLimitsSchema>>;

/** The default limits, for a WebSocket route that does not set the key `sockets`. */
export const SOCKET_LIMITS: SocketLimits = socketLimitsSchema.parse({});

interface Route {
  readonly method: string;
  readonly websocket?: boolean | undefined;
  readonly sockets?: unknown;
  readonly signature?: unknown;
  readonly idHeader?: unknown;
}

/** Checks what the schema can't check. */
export function socketFindings(routes: readonly Route[], isEphemeral: boolean): Finding[] {
  return routes.flatMap(({ method, websocket, sockets, signature, idHeader }, index) => {
    const forWebhooks = "is for webhooks: remove it from a route with websocket: true";
    const faults =
      websocket === true
        ? {
            method: method !== "GET" && "must be GET in a route with websocket: true",
            signature: signature !== undefined && forWebhooks,
            idHeader: idHeader !== undefined && forWebhooks,
            websocket:
              isEphemeral && "needs durability: durable, because sockets read from the log",
          }
        : { sockets: sockets !== undefined && "needs websocket: true" };
    return Object.entries<string | false>(faults).flatMap(([key, message]) =>
      message === false ? [] : { at: `spec.http.${index}.${key}`, message },
    );
  });
}

/** Throws INVALID_MANIFEST if an actor could expire while it has a WebSocket. Only the SDKs of TypeScript and Python list their sockets for the node. */
export function refuseExpiryOfSockets(
  {
    http,
    expireAfterIdleMs,
  }: { readonly http: readonly Route[]; readonly expireAfterIdleMs?: number | undefined },
  guestKind = "core",
): void {
  const isCompiled = guestKind === "core" || guestKind === "component";
  if (!isCompiled || expireAfterIdleMs === undefined || !http.some(({ websocket }) => websocket))
    return;
  const message =
    "can't be combined with a WebSocket route in a compiled agent, whose open sockets the node does not know: call destroy instead";
  throw invalidManifest({ at: "spec.expireAfterIdleMs", message });
}
