import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { startServerProcess } from "../support/server.ts";
import { deployRoom, Guest, socketRoute } from "./room-agent.ts";

test("the last tenth of a node's sockets is left to namespaces that have few", async () => {
  const server = await startServerProcess({ sets: ["api.socketsMax=10"] });
  const client = connect({ endpoint: server.endpoint });
  onTestFinished(async () => {
    client.close();
    await server.dispose();
  });
  for (const agent of ["shop/room", "pay/room"]) {
    await deployRoom(client, agent, { http: [socketRoute("rooms")] });
  }
  const join = (namespace: string) =>
    Guest.join(`ws://127.0.0.1:${server.restPort}/agents/${namespace}/room/rooms/a`);
  for (let count = 0; count < 9; count++) await join("shop");
  await expect(join("shop")).rejects.toThrow("429");
  await join("pay");
});
