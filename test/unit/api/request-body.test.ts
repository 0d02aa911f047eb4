import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Receiving } from "../../../src/api/http/receiving.ts";
import { receive } from "../../../src/api/rest/request-body.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import { MIB } from "../../../src/base/quantities/units.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

/** Sends ten chunks of this size, 50 s apart. */
async function upload(bytes: number): Promise<Buffer> {
  const request = Object.assign(new PassThrough(), { headers: {} });
  const config = new LiveConfig({});
  const body = receive(request as unknown as IncomingMessage, new Receiving(config), () => {});
  body.catch(() => undefined);
  for (let count = 0; count < 10; count++) {
    request.write(Buffer.alloc(bytes));
    await vi.advanceTimersByTimeAsync(50_000);
  }
  request.end();
  return body;
}

test("receives a slow body for as long as it makes progress", async () => {
  expect(await upload(MIB)).toHaveLength(10 * MIB);
});

test("refuses a body that only trickles", async () => {
  await expect(upload(1000)).rejects.toMatchObject({ code: "REQUEST_TOO_SLOW" });
});
