/** Answers of the JetStream API that real servers give only after long outages, or with very many streams. */
import { expect, onTestFinished, test } from "vitest";
import { JetStreamApi } from "../../../../src/storage/jetstream/client/jetstream-api.ts";
import { NatsLink } from "../../../../src/storage/jetstream/client/nats-link.ts";
import { codeOf } from "../support.ts";
import { serverForFile } from "./support.ts";

const { connection } = await serverForFile();

function apiAnswering(answer: (request: { offset: number }) => object): JetStreamApi {
  const subscription = connection.subscribe("mock.>", {
    callback: (_, request) => void request.respond(JSON.stringify(answer(request.json()))),
  });
  const link = new NatsLink(connection, "inbox", undefined, 450, "mock");
  onTestFinished(() => {
    subscription.unsubscribe();
    link.close();
  });
  return new JetStreamApi(link);
}

test.each([
  ["a stream that is offline", { code: 500, err_code: 10118 }],
  ["servers without a leader", { code: 503, err_code: 10008 }],
  ["a server that is no longer the leader", { code: 500, err_code: 10009 }],
])("reports %s as unavailable", async (_, error) => {
  const api = apiAnswering(() => ({ error }));
  expect(await codeOf(api.streamInfoIfAny("LOG"))).toBe("STORAGE_UNAVAILABLE");
  expect(await codeOf(api.streamsOn(">"))).toBe("STORAGE_UNAVAILABLE");
});

test("reads all pages of stream names", async () => {
  const names = ["A", "B", "C"];
  const api = apiAnswering(({ offset }) => ({
    streams: names.slice(offset, offset + 2),
    total: 3,
  }));
  expect(await api.streamsOn(">")).toEqual(names);
});

test("takes the subjects of a stream only from its leader", async () => {
  let cluster: object = {};
  const state = { subjects: { "records.a": 1 }, last_seq: 7 };
  const api = apiAnswering(() => ({ cluster, state, total: 1 }));
  expect(await codeOf(api.subjectsIn("RECORDS", ">"))).toBe("STORAGE_UNAVAILABLE");
  cluster = { leader: "a" };
  expect(await api.subjectsIn("RECORDS", ">")).toEqual({ subjects: ["records.a"], upTo: 7 });
});
