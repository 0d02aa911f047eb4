import { expect, test } from "vitest";
import {
  MAILBOX_WAIT_MS,
  MailboxWaits,
  type WaitingRequest,
} from "../../../../src/actors/partition/intake/mailbox-waits.ts";
import { encodeEnvelope } from "../../../../src/actors/message/envelope.ts";

const FULL = { code: "MAILBOX_FULL", reason: "" } as const;

function setUp() {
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
  return { mailbox, outcomes, waits, request };
}

test("messages go on in order as the mailbox has space, and are refused together after the time", () => {
  const { mailbox, outcomes, waits, request } = setUp();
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
  mailbox.nowMs += MAILBOX_WAIT_MS;
  waits.step();
  expect(waits.tickInMs).toBe(Infinity);
});

test("after a wait in vain, messages to that receiver do not wait until one has found space", () => {
  const { mailbox, waits, request } = setUp();
  waits.keeps(request(1), FULL);
  mailbox.nowMs += MAILBOX_WAIT_MS;
  for (const id of [2, 3, 4]) {
    waits.step();
    expect(waits.keeps(request(id), FULL)).toBe(false);
    mailbox.nowMs += MAILBOX_WAIT_MS - 1;
  }
  expect(waits.keeps(request(5, "a/b/other"), FULL)).toBe(true);
  expect(waits.keeps(request(6), undefined)).toBe(false);
  expect(waits.keeps(request(7), FULL)).toBe(true);
});
