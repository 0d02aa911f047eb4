/** Large replies on the stream of gRPC, on a node with little space for unread answers. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { MIB } from "../support/large-contents.ts";
import { until } from "../support/until.ts";
import { KitNode } from "../web/kit-node.ts";
import { callTo, outcomeOf, RawExchange } from "./raw-exchange.ts";

const LARGE = 4 * MIB;
const node = new KitNode([`limits.inflightBytesMax=${MIB}`, `limits.messageBytesMax=${LARGE}`]);

beforeAll(async () => {
  await node.start();
  await node.deploy("filler", `export const onMessage = ({ text }) => "x".repeat(text);`, {});
});
afterAll(() => node.stop());

/** Reads only when all replies exist. Resolves with the length of each, or with the code of its failure. */
async function repliesOf(key: string, lengths: readonly number[]): Promise<(number | string)[]> {
  const address = `default/filler/${key}`;
  const exchange = new RawExchange(node.server.endpoint, "");
  exchange.write(
    lengths.map((length, callId) => callTo(address, `${length}`, { ask: true, callId })),
  );
  await until(async () => {
    const found = await node.client.actors.getActor({ address }).catch(() => undefined);
    return found?.actor?.turns === lengths.length;
  });
  // Its reply follows the others.
  await node.client.ask(address, "1");
  const answers = (await exchange.answers(lengths.length)).sort((a, b) => a.callId - b.callId);
  for (const { result } of answers)
    if (result?.$case === "failure")
      expect(result.value.error!.message).toContain("2 times limits.messageBytesMax");
  return answers.map(outcomeOf).map((text) => (text.startsWith("x") ? text.length : text));
}

test("large replies that have not left don't displace other replies", async () => {
  const lengths = [LARGE, 1, LARGE, 2];
  expect(await repliesOf("mixed", lengths)).toEqual(lengths);
});

test("drops the large replies that a client does not read", async () => {
  const replies = await repliesOf("unread", [LARGE, LARGE, LARGE, LARGE, LARGE, 1]);
  expect(replies).toEqual([LARGE, LARGE, LARGE, "OVERLOADED", "OVERLOADED", 1]);
});
