/** Where a consumer of the send stream starts reading, and up to which message the stream may be trimmed. */
import type { ConsumerMessages, JetStreamClient, JsMsg } from "@nats-io/jetstream";
import { pino } from "pino";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { Ingress, StreamPosition } from "../../../src/actors/contract/ingress.ts";
import type { DeadLetters } from "../../../src/api/nats/dead-letters.ts";
import { SendConsumer } from "../../../src/api/nats/send-consumer.ts";
import type { SendStream } from "../../../src/api/nats/send-stream.ts";
import { Throttle } from "../../../src/base/throttle.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";

/** A JetStream consumer that delivers what the test says. */
class FakeConsumer {
  private readonly waiting: JsMsg[] = [];
  private wake: (() => void) | undefined;
  private isOver = false;
  private count = 0;

  deliver(n: number, partition: number): void {
    const subject = `_caxton.test.send.${partition}.default.sequence.a`;
    const timestampNanos = (messages.get(n)!.storedS + 0.5) * 1e9;
    const info = { deliverySequence: ++this.count, timestampNanos };
    const content = { data: Buffer.from("x"), size: () => 1 };
    this.waiting.push({ seq: n, subject, info, ...content } as unknown as JsMsg);
    this.wake?.();
  }

  stop(): void {
    this.isOver = true;
    this.wake?.();
  }

  close(): Promise<void> {
    this.stop();
    return Promise.resolve();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<JsMsg> {
    while (!this.isOver) {
      const next = this.waiting.shift();
      if (next === undefined) await new Promise<void>((resolve) => (this.wake = resolve));
      else yield next;
    }
  }
}

interface Stored {
  readonly partition: number;
  readonly storedS: number;
}

const INCARNATION = 7;

/** Messages of the stream by sequence number. */
const messages = new Map<number, Stored>();
const positions = new Map<number, StreamPosition>();
let nowS: number;
let jetStreamConsumers: FakeConsumer[];
let startedAt: number[];
let ingested: number[];
let consumer: SendConsumer;
/** Called when a JetStream consumer is created, and when it is opened. */
let created: () => void;
let opened: () => Promise<void>;
let ready: () => Promise<void>;

const until = (condition: () => boolean) => expect.poll(condition, { interval: 1 }).toBe(true);
const last = () => Math.max(0, ...messages.keys());

const stream: SendStream = {
  storedAfterMs: async () => Infinity,
  name: "SEND",
  state: () =>
    Promise.resolve({
      incarnation: INCARNATION,
      earlier: [],
      first: 1,
      last: last(),
      isHalfFull: false,
    }),
  storedS: (n) => Promise.resolve(messages.get(n)?.storedS),
  hasAfter: (partition, n) =>
    Promise.resolve([...messages].some(([seq, each]) => each.partition === partition && seq > n)),
  firstSince: (partition, seconds) => {
    const found = [...messages].find(
      ([, each]) => each.partition === partition && each.storedS >= seconds,
    );
    return Promise.resolve(found?.[0]);
  },
  createConsumer: (_base, _partitions, start) => {
    startedAt.push(start);
    jetStreamConsumers.push(new FakeConsumer());
    created();
    return Promise.resolve(`consumer-${jetStreamConsumers.length}`);
  },
  deleteConsumer: () => Promise.resolve(),
  trim: () => Promise.resolve(),
};

const ingress: Ingress = {
  delivered: () => undefined,
  position: (partition) => Promise.resolve(positions.get(partition)!),
  knownPosition: (partition) => Promise.resolve(positions.get(partition)!),
  rewind: (partition, incarnation, n) => {
    expect(incarnation).toBe(INCARNATION);
    return Promise.resolve(setPosition(partition, n, positions.get(partition)!.upToS));
  },
  ingest: (partition, { n, storedS }) => {
    ingested.push(n);
    setPosition(partition, n, storedS);
  },
  refuse: () => undefined,
  deadLettered: () => undefined,
  abandon: () => undefined,
};

beforeEach(async () => {
  messages.clear();
  nowS = 1_700_000_000;
  for (const partition of [0, 1]) setPosition(partition, 0);
  jetStreamConsumers = [];
  startedAt = [];
  ingested = [];
  created = () => undefined;
  opened = () => Promise.resolve();
  ready = () => Promise.resolve();
  const log = pino({ enabled: false });
  const consume = () => Promise.resolve(jetStreamConsumers.at(-1) as unknown as ConsumerMessages);
  const info = () => Promise.resolve({ config: {} });
  const consumers = { get: () => opened().then(() => ({ consume, info })) };
  const jetstream = { consumers } as unknown as JetStreamClient;
  const ports = {
    jetstream,
    stream,
    ingress,
    deadLetters: {} as unknown as DeadLetters,
    knownLetters: { refresh: () => Promise.resolve(), errorOf: () => undefined },
    client: "nats",
    payloadBytesMax: 1024,
    scheduler: systemScheduler,
    log,
    warnings: new Throttle(1000),
    ready: () => ready(),
    admit: ({ data: content }: JsMsg, id: string) => ({
      user: undefined,
      input: { receiver: "default/sequence/a", content, client: "nats", id },
      chosenId: false,
    }),
  };
  consumer = new SendConsumer(ports, "sends");
  consumer.setPartitions([0, 1]);
  consumer.start();
  await until(() => jetStreamConsumers.length === 1);
});

afterEach(async () => {
  await consumer.stop();
});

function setPosition(partition: number, upTo: number, upToS = 0): StreamPosition {
  const position = { incarnation: INCARNATION, upTo, upToS, floor: upTo };
  positions.set(partition, position);
  return position;
}

function store(n: number, partition: number): void {
  messages.set(n, { partition, storedS: nowS });
}

/** The server loses its newest messages with its power and takes some seconds to restart. */
function loseFrom(n: number): void {
  for (const each of [...messages.keys()]) if (each >= n) messages.delete(each);
  nowS += 5;
}

async function deliver(n: number): Promise<void> {
  jetStreamConsumers.at(-1)!.deliver(n, messages.get(n)!.partition);
  await until(() => ingested.includes(n));
}

async function restartReading(): Promise<void> {
  const before = jetStreamConsumers.length;
  consumer.reset();
  await until(() => jetStreamConsumers.length > before);
  ingested = [];
}

test("keeps messages that were not read or not settled", async () => {
  for (let n = 1; n <= 4; n++) store(n, n % 2);
  await deliver(1);
  await deliver(2);
  consumer.settled([1, 2]);
  expect(await consumer.floor(last())).toBe(2);
  await deliver(3);
  await deliver(4);
  consumer.settled([4]);
  expect(await consumer.floor(last())).toBe(2);
  consumer.settled([3]);
  expect(await consumer.floor(last())).toBe(4);
});

test("does not keep messages of partitions that other consumers read", async () => {
  store(1, 0);
  await deliver(1);
  consumer.settled([1]);
  for (let n = 2; n <= 9; n++) store(n, 2);
  expect(await consumer.floor(last())).toBe(9);
  store(10, 1);
  expect(await consumer.floor(last())).toBe(9);
});

test("keeps the messages that a lost worker had in flight, and reads them again", async () => {
  for (let n = 1; n <= 6; n++) store(n, n <= 3 ? 0 : 1);
  for (let n = 1; n <= 6; n++) await deliver(n);
  consumer.settled([1]);
  consumer.lost([0]);
  setPosition(0, 1, nowS);
  expect(await consumer.floor(last())).toBe(0);
  await until(() => jetStreamConsumers.length === 2);
  expect(await consumer.floor(last())).toBe(1);
  ingested = [];
  for (const n of [2, 3]) await deliver(n);
  consumer.settled([2, 3]);
  expect(await consumer.floor(last())).toBe(3);
});

test("keeps the messages of a partition that is added while reading starts", async () => {
  for (let n = 1; n <= 4; n++) store(n, n % 2);
  setPosition(0, 4);
  const floors: number[] = [];
  created = () => {
    created = () => undefined;
    consumer.setPartitions([0, 1]);
  };
  opened = async () => {
    floors.push(await consumer.floor(last()));
  };
  consumer.setPartitions([0]);
  await until(() => floors.length === 2);
  expect(floors).toEqual([0, 0]);
});

test("creates no JetStream consumer if the partitions leave while reading starts", async () => {
  const left = Promise.withResolvers<undefined>();
  ready = () => {
    ready = () => Promise.resolve();
    consumer.setPartitions([]);
    setImmediate(left.resolve, undefined);
    return Promise.resolve();
  };
  consumer.reset();
  await left.promise;
  expect(startedAt).toEqual([1]);
});

test("continues after the last message when it starts again", async () => {
  for (let n = 1; n <= 4; n++) store(n, n % 2);
  for (let n = 1; n <= 4; n++) await deliver(n);
  store(5, 1);
  nowS++;
  store(6, 0);
  await restartReading();
  expect(startedAt).toEqual([1, 4]);
  for (const n of [5, 6]) await deliver(n);
  expect(ingested).toEqual([5, 6]);
});

test("does not take a message for new when a leader's clock is behind", async () => {
  store(1, 0);
  nowS += 3;
  store(2, 0);
  nowS -= 3;
  store(3, 0);
  for (let n = 1; n <= 3; n++) await deliver(n);
  await restartReading();
  expect(positions.get(0)!.upTo).toBe(3);
});

test.each([
  ["fewer new messages than it lost", 4, 2],
  ["as many new messages as it lost", 4, 3],
  ["more new messages than it lost", 2, 9],
  ["new messages after it lost all", 1, 6],
])("reads each new message of a stream that got %s", async (_, lostFrom, count) => {
  for (let n = 1; n <= 6; n++) store(n, n % 2);
  for (let n = 1; n <= 6; n++) await deliver(n);
  loseFrom(lostFrom);
  for (let n = lostFrom; n < lostFrom + count; n++) store(n, n % 2);
  await restartReading();
  expect(startedAt).toEqual([1, lostFrom]);
  for (let n = lostFrom; n < lostFrom + count; n++) await deliver(n);
  expect(ingested).toEqual(Array.from({ length: count }, (_unused, i) => lostFrom + i));
});

test("reads new messages of a stream that lost its newest ones twice", async () => {
  for (let n = 1; n <= 6; n++) store(n, 0);
  for (let n = 1; n <= 6; n++) await deliver(n);
  loseFrom(5);
  await restartReading();
  expect(positions.get(0)!.upTo).toBe(4);
  loseFrom(3);
  for (let n = 3; n <= 5; n++) store(n, 0);
  await restartReading();
  expect(positions.get(0)!.upTo).toBe(2);
});
