/** Runs of sends between the API and the workers, beside single sends. */
import { setImmediate as posted } from "node:timers/promises";
import { expect, test } from "vitest";
import { LocalPartitions } from "../../../../src/actors/pool/calls/local-partitions.ts";
import type { LocalPartitionsPorts } from "../../../../src/actors/pool/calls/local-partitions.ts";
import { eachSubmission, packResults } from "../../../../src/actors/worker/client-rows.ts";
import type { SubmitMessages } from "../../../../src/actors/worker/to-worker.ts";
import { readBatch } from "../../../../src/api/grpc/read-batch.ts";
import type { CallRun } from "../../../../src/api/service/send-runs.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { ExchangeMessagesRequest } from "../../../../src/gen/caxton/v1/message.ts";

function node(inflightBytesMax = 1e9) {
  const got: { worker: number; partition: number; requestId: number; envelope: Buffer }[] = [];
  const outcomes: [id: string, outcome: string][] = [];
  const post = (worker: number, message: SubmitMessages) =>
    eachSubmission(structuredClone(message), (partition, { requestId, envelope }) => {
      got.push({ worker, partition, requestId, envelope });
    });
  const local = new LocalPartitions({
    pool: { workerOf: (partition: number) => partition % 2, post },
    partitions: 4,
    limits: { messageBytesMax: 1e6, inflightBytesMax, largeInflightBytesMax: 0 },
    health: { messageRefusal: () => undefined },
    hasAgentsOutside: () => false,
  } as unknown as LocalPartitionsPorts);
  const sendRun = (sends: ReturnType<typeof sendsOf>) => {
    const calls = sends.map(({ receiver, id, content }) => ({
      message: { receiver, id, content },
    }));
    const request = ExchangeMessagesRequest.encode(ExchangeMessagesRequest.create({ calls }));
    const run = readBatch(Buffer.from(request.finish())).parts[0] as CallRun;
    local.sendRun(
      { ...run, common: sends[0]! },
      {
        accepted: (i, _, partition) => outcomes.push([sends[i]!.id, `in ${partition}`]),
        failed: (i, error) => outcomes.push([sends[i]!.id, (error as CaxtonError).code]),
      },
    );
  };
  const acceptAll = () =>
    local.results(
      packResults(
        got.map(({ requestId }) => ({ kind: "accepted", requestId, duplicate: false, frame: 1 })),
      ),
    );
  return { local, got, outcomes, sendRun, acceptAll };
}

const sendsOf = (agent: string, length: number) =>
  Array.from({ length }, (_, i) => ({
    receiver: `default/${agent}/${i ** 3}`,
    id: `${agent}-${i}`,
    content: Buffer.alloc((i * 37) % 300, i),
    headers: { agent },
  }));

test("workers get the envelopes that single sends would give, in order, with rising request ids", async () => {
  const [inRuns, singly] = [node(), node()];
  const parts = [32, 1, 2, 100, 1, 1, 33].map((length, i) => sendsOf(`a${i}`, length));
  for (const sends of parts) {
    if (sends.length > 1) inRuns.sendRun(sends);
    else void inRuns.local.send(sends[0]!);
    for (const send of sends) void singly.local.send(send);
  }
  await posted();
  const withoutIds = ({ got }: typeof inRuns) => got.map((each) => ({ ...each, requestId: 0 }));
  expect(withoutIds(inRuns)).toEqual(withoutIds(singly));
  const order = ({ got }: typeof inRuns) =>
    [...got.keys()].sort((a, b) => got[a]!.requestId - got[b]!.requestId);
  expect(order(inRuns)).toEqual(order(singly));
  inRuns.acceptAll();
  expect(inRuns.local.accepted).toBe(170);
  expect(new Set(inRuns.outcomes.map(([id]) => id)).size).toBe(167);
});

test("a lost partition fails only its own sends of a run, and each send ends once", async () => {
  const { local, got, outcomes, sendRun, acceptAll } = node();
  sendRun(sendsOf("a", 70));
  await posted();
  local.failAll(new CaxtonError("PARTITION_UNAVAILABLE"), new Set([0]));
  acceptAll();
  acceptAll();
  const expected = got
    .toSorted((a, b) => a.requestId - b.requestId)
    .map(({ partition }, i) => [`a-${i}`, partition ? `in ${partition}` : "PARTITION_UNAVAILABLE"]);
  expect(outcomes.sort()).toEqual(expected.sort());
});

test("refuses the sends of a run that find no space, and frees the space of the others", async () => {
  const { got, outcomes, sendRun, acceptAll } = node(3000);
  const rounds = [];
  for (let round = 0; round < 2; round++) {
    sendRun(sendsOf("a", 70));
    await posted();
    const refused = outcomes.splice(0);
    expect(new Set(refused.map(([, outcome]) => outcome))).toEqual(new Set(["OVERLOADED"]));
    acceptAll();
    expect(outcomes.splice(0).length + refused.length).toBe(70);
    rounds.push(got.splice(0).length);
  }
  expect(rounds[1]).toBe(rounds[0]);
});
