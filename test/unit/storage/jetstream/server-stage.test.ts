/** When a nats-server without data, or with the only data, may join the others. */
import { expect, test } from "vitest";
import { adviceOnLoss } from "../../../../src/storage/jetstream/nats-server/cluster-wait.ts";
import {
  nextStage,
  type ServerStage,
} from "../../../../src/storage/jetstream/nats-server/server-stage.ts";

/** Returns the stages in a text such as "member off empty", without the servers that are off. */
function stagesOf(text: string): { running: ServerStage[]; count: number } {
  const words = text.split(" ");
  return { running: words.filter((word) => word !== "off") as ServerStage[], count: words.length };
}

test.each<[ServerStage, string, ServerStage | undefined]>([
  ["empty", "empty founding", "founding"],
  ["empty", "empty off", undefined],
  ["empty", "empty member", undefined],
  ["empty", "empty empty empty off", undefined],
  ["empty", "empty empty member member", undefined],
  ["founding", "founding empty", undefined],
  ["founding", "founding member", "member"],
  ["empty", "recovering empty", "filling"],
  ["empty", "recovering off", undefined],
  ["empty", "recovering recovering empty empty", undefined],
  ["empty", "recovering member empty empty", undefined],
  ["recovering", "filling empty", undefined],
  ["recovering", "filling filling", "member"],
  ["recovering", "member off", "member"],
  ["recovering", "member filling filling filling", undefined],
])("a server that is %s, beside %s, becomes %s", (own, others, next) => {
  const { running, count } = stagesOf(others);
  expect(nextStage(own, running, count + 1)).toBe(next);
});

test.each([
  ["member empty empty", /^n2, n3 have no data.* stop the node n1, run 'caxton cluster recover'/],
  ["member member empty empty empty", /stop the node n1 or n2,/],
  ["recovering member empty empty empty", /^can't recover the cluster while n1 and n2 have data/],
  ["member empty off", /^$/],
  ["off empty empty", /^$/],
  ["recovering empty empty", /^$/],
])("advises a recovery only when waiting can't help: %s", (stages, advice) => {
  const { running, count } = stagesOf(stages);
  const servers = running.map((stage, i) => {
    return { peer: "", name: `n${i + 1}`, stage, clientAddresses: [] };
  });
  expect(adviceOnLoss({ servers, problems: [] }, count) ?? "").toMatch(advice);
});
