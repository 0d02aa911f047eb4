/** All nodes must give shared NATS clients the same name, also one that starts during an outage. */
import { type NatsConnection, TimeoutError } from "@nats-io/transport-node";
import { expect, test } from "vitest";
import { accountOf } from "../../../../src/api/nats/account.ts";
import { serverForFile } from "../../storage/jetstream/support.ts";

const { connection } = await serverForFile();

/** Returns a connection whose first requests get no answer. */
function losing(
  count: number,
  answersPings: (left: number) => boolean,
): Pick<NatsConnection, "request" | "flush"> {
  let left = count;
  return {
    request: async (subject, payload, options) => {
      if (left === 0) return connection.request(subject, payload, options);
      await connection.flush();
      left--;
      throw new TimeoutError();
    },
    flush: () =>
      answersPings(left) ? Promise.resolve() : Promise.reject(new Error("disconnected")),
  };
}

test("an outage does not change the name of the account", async () => {
  expect([await accountOf(connection), await accountOf(losing(5, () => false))]).toEqual([
    "$G",
    "$G",
  ]);
  await expect(accountOf(losing(Infinity, () => false))).rejects.toMatchObject({
    code: "STORAGE_UNAVAILABLE",
  });
});

test("the account is unknown if a reachable server never reports it", async () => {
  expect([
    await accountOf(losing(1, () => true)),
    await accountOf(losing(Infinity, () => true)),
  ]).toEqual(["$G", "unknown"]);
});

test("silences of a server do not add up over outages", async () => {
  expect(await accountOf(losing(8, (left) => left % 3 !== 0))).toBe("$G");
});
