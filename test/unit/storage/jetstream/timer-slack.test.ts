import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { withTimerSlack } from "../../../../src/storage/jetstream/nats-server/timer-slack.ts";

const FILE = "/proc/self/timerslack_ns";

function slackOfChild(): number {
  return Number(execFileSync("cat", [FILE], { encoding: "utf8" }));
}

test.runIf(process.platform === "linux")("gives more timer slack to one child process", () => {
  const before = slackOfChild();
  onTestFinished(() => writeFileSync(FILE, String(before)));
  writeFileSync(FILE, "70000");
  expect(withTimerSlack(slackOfChild)).toBeGreaterThan(70_000);
  expect(slackOfChild()).toBe(70_000);
});
