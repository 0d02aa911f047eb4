/** Deletions on a real shard with real WebAssembly. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { encodeEnvelope } from "../../../../src/actors/message/envelope.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { clientIdsWith } from "../../../support/client-ids.ts";

const wasm = readFileSync(join(import.meta.dirname, "../../../agents/fixtures/adder/agent.wasm"));
const [ANNA, BEN] = ["default/adder/anna", "default/adder/ben"];

function driverWithActors(): ShardDriver {
  const driver = new ShardDriver([{ name: "adder", wasm }]);
  driver.ask(ANNA, "5", "first");
  driver.ask(BEN, "7");
  return driver;
}

function deleteAnna(driver: ShardDriver): void {
  driver.control({ kind: "delete", actor: ANNA });
  driver.settle();
}

test("a repeated message does not bring a deleted actor back, and no checkpoint has its key", () => {
  const driver = driverWithActors();
  deleteAnna(driver);
  driver.checkpoint();
  const checkpoint = driver.blobs.get(driver.trims.at(-1)!.checkpoint.sha256)!;
  expect([checkpoint.includes("ben"), checkpoint.includes("anna")]).toEqual([true, false]);
  driver.restart();
  expect(driver.ask(ANNA, "5", "first")).toMatchObject({ kind: "failure", code: "ACTOR_DELETED" });
  expect(driver.query({ kind: "actor", partition: 0, address: ANNA })).toBeUndefined();
  expect(driver.ask(ANNA, "1")?.text).toBe("1 1");
});

test.for(["close", "forget", "resume"])(
  "the %s of a socket does not bring a deleted actor back",
  (event) => {
    const driver = driverWithActors();
    deleteAnna(driver);
    driver.submit(ANNA, "", {
      headers: { "http-socket-event": event },
      wantsReply: event === "resume",
    });
    driver.settle();
    expect(driver.query({ kind: "actor", partition: 0, address: ANNA })).toBeUndefined();
  },
);

test("a deletion during a checkpoint leaves the next actor with the key its own memory", () => {
  const driver = driverWithActors();
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.run();
  deleteAnna(driver);
  expect(driver.ask(ANNA, "1")?.text).toBe("1 1");
  driver.restart();
  expect(driver.ask(ANNA, "1")?.text).toBe("2 2");
});

test("a renewal replaces the packs of sleeping actors", () => {
  const driver = driverWithActors();
  driver.ask("default/adder/cleo", "1");
  driver.ask("default/adder/dan", "1");
  driver.checkpoint();
  const packs = () =>
    driver.trims
      .at(-1)!
      .checkpoint.blobs.slice(1)
      .map(([sha256]) => sha256);
  const [before] = packs();
  deleteAnna(driver);
  driver.checkpoint();
  expect(packs()).toEqual([before]);
  const renew = () => driver.query({ kind: "renew", partition: 0, name: "1", replacesPacks: true });
  expect(renew()).toBeUndefined();
  driver.settle();
  expect(renew()).toBe(driver.trims.at(-1)!.checkpoint.stateFrameNo);
  expect(packs()).not.toContain(before);
  driver.restart();
  expect(driver.ask(BEN, "1")?.text).toBe("8 2");
});

test("a webhook to a deleted actor is recognised for the whole window of webhooks", () => {
  const ids = clientIdsWith(10, 10_000, 100, { webhookIdsMax: 10, webhookWindowMs: 5000 });
  const envelope = encodeEnvelope({
    flags: 0,
    id: "r",
    sender: ANNA,
    receiver: "http",
    content: Buffer.from("x"),
  });
  const keys = [0, 200].map((atMs) => {
    const key = [ANNA, "http", atMs].join("\0");
    ids.accept({ key, digest: 1, wantsReply: true }, atMs, 1);
    ids.complete(key, { kind: "reply", envelope }, atMs);
    return key;
  });
  const failure = { kind: "failure", code: "ACTOR_DELETED", reason: "" } as const;
  ids.eraseActor(ANNA, failure, 250);
  ids.expire(5000);
  expect(keys.map((key) => ids.get(key)?.outcome)).toEqual([failure, failure]);
  ids.expire(6000);
  expect([...ids.values()]).toEqual([]);
});
