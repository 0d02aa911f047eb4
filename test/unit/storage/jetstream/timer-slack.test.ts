import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { withTimerSlack } from "../../../../src/storage/jetstream/nats-server/timer-slack.ts";

function slackOfChild(): number {
  return Number(execFileSync("cat", ["/proc/self/timerslack_ns"], { encoding: "utf8" }));
}

test.runIf(process.platform === "linux")("gives more timer slack to one child process", () => {
  const before = slackOfChild();
  expect(withTimerSlack(slackOfChild)).toBeGreaterThan(before);
  expect(slackOfChild()).toBe(before);
});
