/** Calls the agent COUNTER on a server. */
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import type { ServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import { COUNTER } from "./archive-folder.ts";

async function withClient<T>(
  { endpoint }: ServerProcess,
  call: (client: CaxtonClient) => Promise<T>,
) {
  const client = connect({ endpoint });
  try {
    return await call(client);
  } finally {
    client.close();
  }
}

export async function deployCounter(server: ServerProcess, name = "counter"): Promise<void> {
  const value = { language: "typescript", files: { "index.ts": COUNTER } };
  const source = { $case: "bundle", value } as const;
  await withClient(server, (client) => client.deploy({ manifest: manifest(name), source }));
}

export async function askCounter(server: ServerProcess, key: string): Promise<number> {
  const reply = await withClient(server, (client) => client.ask(`default/counter/${key}`, ""));
  return Number(reply.text);
}
