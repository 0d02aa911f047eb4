import { expect, test } from "vitest";
import {
  MAILBOX_WAIT_MS,
  MailboxWaits,
  type WaitingRequest,
} from "../../../../src/actors/partition/intake/mailbox-waits.ts";
import { encodeEnvelope } from "../../../../src/actors/message/envelope.ts";

const FULL = { code: "MAILBOX_FULL", reason: "" } as const;

test("messages go on in order as the mailbox has space, and are refused together after the time", () => {
  const mailbox = { space: 0, nowMs: 0 };
  const outcomes: string[] = [];
  const waits = new MailboxWaits<WaitingRequest>({
    nowMs: () => mailbox.nowMs,
    refusalOf: () => (mailbox.space === 0 ? FULL : undefined),
    goOn: ({ requestId }) => mailbox.space-- > 0 && outcomes.push(`${requestId} went on`) > 0,
    refuse: ({ requestId }, { code }) => outcomes.push(`${requestId} ${code}`),
  });
  const request = (requestId: number, receiver = "a/b/c") => ({
    requestId,
    envelope: encodeEnvelope({ flags: 0, id: "", sender: "", receiver, content: Buffer.alloc(0) }),
    waitsUntilMs: mailbox.nowMs + MAILBOX_WAIT_MS,
  });
  expect(waits.keeps({ ...request(0), waitsUntilMs: undefined }, FULL)).toBe(false);
  for (const id of [2, 1]) expect(waits.keeps(request(id), FULL)).toBe(true);
  Object.assign(mailbox, { space: 1, nowMs: 1000 });
  expect(waits.keeps(request(3), undefined)).toBe(true);
  expect(waits.keeps(request(4, "a/b/other"), undefined)).toBe(false);
  waits.step();
  expect(outcomes).toEqual(["1 went on"]);
  mailbox.nowMs = MAILBOX_WAIT_MS;
  waits.step();
  expect(outcomes).toEqual(["1 went on", "2 MAILBOX_FULL", "3 MAILBOX_FULL"]);
  expect(waits.tickInMs).toBe(Infinity);
});
