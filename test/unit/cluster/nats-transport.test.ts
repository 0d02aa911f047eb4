import { pino } from "pino";
import { expect, test } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";
import { NatsTransport } from "../../../src/cluster/transport/nats-transport.ts";
import type { TransportHandler } from "../../../src/cluster/transport/node-messages.ts";
import { Wires } from "../../support/wires.ts";

const wires = new Wires<string>((_from, _to, arrive) => {
  arrive();
});

function nodeOf(self: string, seed: number, answer?: () => Promise<unknown>): NatsTransport {
  const config = loadConfig({ sets: [`node.id=${self}`] });
  const time = { clock: systemClock, scheduler: systemScheduler };
  const options = {
    config,
    connection: wires.connect(self),
    log: pino({ enabled: false }),
    ...time,
  };
  const handler = { clusterVersion: () => 1, answer } as unknown as TransportHandler;
  return new NatsTransport(options, new SeededRandom(seed), handler);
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
