import { expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";
import { NatsTransport } from "../../../src/cluster/transport/nats-transport.ts";
import type { TransportHandler } from "../../../src/cluster/transport/node-messages.ts";
import { Wires } from "../../support/wires.ts";

const wires = new Wires<string>((_from, _to, arrive) => {
  arrive();
});

function nodeOf(self: string, seed: number, answer?: () => Promise<unknown>): NatsTransport {
  const subjects = { node: (to: string) => to, allNodes: "*" };
  const options = { connection: wires.connect(self), subjects, self, scheduler: systemScheduler };
  const handler = { received: () => undefined, answer } as unknown as TransportHandler;
  return new NatsTransport({ ...options, random: new SeededRandom(seed) }, handler);
}

test("an answer to an earlier process of a node does not answer a request of the present one", async () => {
  const answers: ((text: string) => void)[] = [];
  nodeOf("b", 1, () => new Promise((resolve) => answers.push(resolve)));
  const request = (node: NatsTransport): Promise<unknown> =>
    node.request("b", "query", {} as never, 5000).catch(() => "failed");
  const killed = nodeOf("a", 2);
  void request(killed);
  killed.close();
  const restarted = request(nodeOf("a", 3));
  answers[0]!("first");
  answers[1]!("second");
  expect(await restarted).toBe("second");
});
