import { connect } from "../../sdk/client-ts/index.ts";

/** Makes a request to a route of an agent. Resolves with the headers of the reply that ends the response. */
export async function closingHeadersOf(
  endpoint: string,
  agent: string,
  request: () => Promise<Response>,
): Promise<Record<string, string>> {
  const client = connect({ endpoint });
  try {
    const replies = client.subscribe({ address: `default/${agent}`, performatives: ["inform"] });
    await replies.opened;
    await (await request()).text();
    for await (const { message } of replies)
      if (message!.receiver === "http") return message!.headers;
    throw new Error("the subscription has ended");
  } finally {
    client.close();
  }
}
