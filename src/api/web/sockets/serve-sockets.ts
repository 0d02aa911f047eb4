/** Adds WebSockets to the REST listener. */
import type { IncomingMessage, Server } from "node:http";
import type { ApiContext } from "../../request.ts";
import { CloseSender } from "./socket-events.ts";
import { SocketSweep } from "./socket-sweep.ts";
import { SocketTable } from "./socket-table.ts";
import type { Upgrades } from "./upgrades.ts";

/** Whether a request is for `serveSockets`. Other upgrades, such as to h2c, are answered as plain requests. */
export function wantsWebSocket({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

/** Returns the function that stops the sweep. The sockets end with the node's open calls. */
export function serveSockets(server: Server, api: ApiContext): () => void {
  const closes = new CloseSender(api);
  const table = new SocketTable(api, closes);
  const sweep = new SocketSweep(api, table, closes);
  // Loaded with the first upgrade, because a start should be short.
  let upgrades: Promise<Upgrades> | undefined;
  server.on("upgrade", (request, stream, head) => {
    stream.on("error", ignore);
    upgrades ??= import("./upgrades.ts").then(({ Upgrades }) => new Upgrades(api, table));
    void upgrades.then((loaded) => loaded.answer(request, stream, head));
  });
  return sweep.start();
}

/** A stream that fails is also closed, which its users notice. */
function ignore(): void {}
