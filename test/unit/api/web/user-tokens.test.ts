import { afterEach, expect, test, vi } from "vitest";
import { UserTokens } from "../../../../src/api/auth/user-tokens.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";

const HOUR_MS = 3_600_000;
const CLAIMS = { actor: "shop/web/a", user: "ada", expiresAtMs: 1 };
const keyOf = (token: string) => token.split(".")[0];

afterEach(() => void vi.useRealTimers());

test("a key signs for a day, and is accepted for two", async () => {
  vi.useFakeTimers({ toFake: ["Date"], now: 0 });
  const records = recordsInMemory();
  const [one, other] = [new UserTokens(records), new UserTokens(records)];
  const first = await one.create(CLAIMS);
  vi.setSystemTime(23 * HOUR_MS);
  expect(keyOf(await other.create(CLAIMS))).toBe(keyOf(first));
  vi.setSystemTime(47 * HOUR_MS);
  const second = await one.create(CLAIMS);
  expect(keyOf(second)).not.toBe(keyOf(first));
  expect([await other.read(first), await other.read(second)]).toEqual([CLAIMS, CLAIMS]);
  vi.setSystemTime(48 * HOUR_MS);
  await expect(other.read(first)).rejects.toThrow("has expired");
});

test("only an unknown key causes reads, which requests share", async () => {
  const records = recordsInMemory();
  const tokens = new UserTokens(records);
  const [own, foreign] = [
    await tokens.create(CLAIMS),
    await new UserTokens(recordsInMemory()).create(CLAIMS),
  ];
  const get = vi.spyOn(records, "get");
  await tokens.read(own);
  expect(get).not.toHaveBeenCalled();
  const reads = Array.from({ length: 50 }, () => tokens.read(foreign));
  await Promise.all(reads.map((read) => expect(read).rejects.toThrow("another server")));
  expect(get).toHaveBeenCalledTimes(2);
});
