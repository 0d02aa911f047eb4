import { expect, test } from "vitest";
import { maxPayloadOf } from "../../../src/base/nats/max-payload.ts";

test("knows the largest message of a NATS server while its connection is broken", () => {
  const connection: { info?: never } = { info: { max_payload: 700_000 } as never };
  expect(maxPayloadOf(connection)).toBe(700_000);
  delete connection.info;
  expect(maxPayloadOf(connection)).toBe(700_000);
});
