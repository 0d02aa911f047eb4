import { expect, test } from "vitest";
import { judge } from "../../../../src/control/agents/rollouts/rollout-verdict.ts";
import { Usage } from "../../../../src/actors/partition/state/usage.ts";
import { SeededRandom } from "../../../../src/base/random.ts";

const LIMITS = { failedPercentAbove: 1, messagesMin: 100 };
const WITH_FUEL = { ...LIMITS, fuelRatioAbove: 2 };

function counts(messages: number, failures = 0, fuelEach = 1000) {
  return { messages, failures, fuel: messages * fuelEach, fuelSquares: messages * fuelEach ** 2 };
}

test.each([
  ["passes a good version", counts(900), counts(100), true, "pass", undefined],
  ["holds a good version", counts(900), counts(100), false, "wait", "holdMs"],
  ["waits without messages", counts(0), counts(0), true, "wait", "has handled 0 of 100"],
  ["waits for more messages", counts(900), counts(99), true, "wait", "has handled 99 of 100"],
  ["does not judge by one failure", counts(9000), counts(1, 1), true, "wait", "too few"],
  ["doubts a few failures", counts(900), counts(100, 3), true, "wait", "whether that is chance"],
  ["takes back during the hold", counts(900), counts(100, 20), false, "roll-back", "20 of 100"],
  ["takes back before messagesMin", counts(200), counts(10, 10), false, "roll-back", "100.0 %"],
  ["passes what fails like the old", counts(900, 180), counts(100, 20), true, "pass", undefined],
  ["needs the old version to compare", counts(0), counts(500, 100), true, "wait", "old version"],
  ["needs no old version without failures", counts(0), counts(100), true, "pass", undefined],
  ["bears failures of older handlers", counts(900), counts(10, 30), true, "roll-back", "100.0 %"],
  [
    "passes long handlers like the old",
    { ...counts(900), unfinished: 900 },
    { ...counts(100), unfinished: 100 },
    true,
    "pass",
    undefined,
  ],
  [
    "only waits for timeouts elsewhere",
    counts(900),
    { ...counts(100), remoteTimeouts: 100 },
    true,
    "wait",
    "in time",
  ],
  ["counts timeouts in mailboxes", counts(900), counts(0, 30), true, "roll-back", "30 of 30"],
  ["waits for handlers", counts(900), { ...counts(100), unfinished: 1 }, true, "wait", "99 of 100"],
  [
    "waits while many hang",
    counts(900),
    { ...counts(400), unfinished: 200 },
    true,
    "wait",
    "not finished",
  ],
])("%s", (_, stable, canary, isHeld, kind, reason) => {
  const verdict = judge(LIMITS, { stable, canary }, isHeld);
  expect(verdict).toEqual({ kind, reason: reason && expect.stringContaining(reason) });
});

test("judges by time alone without rollbackIf", () => {
  const evidence = { stable: counts(900), canary: counts(100, 100) };
  expect([false, true].map((isHeld) => judge(undefined, evidence, isHeld).kind)).toEqual([
    "wait",
    "pass",
  ]);
});

test("compares the fuel per message, and does not take one costly message for the rule", () => {
  const kindOf = (canary: ReturnType<typeof counts>, stable = counts(900)) =>
    judge(WITH_FUEL, { stable, canary }, true).kind;
  expect(kindOf(counts(100, 0, 2000))).toBe("pass");
  expect(kindOf(counts(100, 0, 5000))).toBe("roll-back");
  expect(kindOf(counts(100, 0, 5000), counts(5))).toBe("wait");
  expect(kindOf({ ...counts(100), fuel: 1e8, fuelSquares: 1e16 })).toBe("wait");
});

/** Runs a step at 10 %, and judges it after each 20 messages. Returns the first verdict that ends the step. */
function runStep(seed: number, rates: { stable: number; canary: number }, holdMessages: number) {
  const random = new SeededRandom(seed);
  const chance = () => random.nextUint32() / 2 ** 32;
  const evidence = { stable: new Usage(), canary: new Usage() };
  for (let n = 1; n <= 4000; n++) {
    const version = chance() < 0.1 ? "canary" : "stable";
    const fuel = chance() < 0.01 ? 500_000 : 1000;
    const usage = evidence[version];
    usage.messages++;
    usage.fuel += fuel;
    usage.fuelSquares += fuel ** 2;
    if (chance() < rates[version]) usage.failures++;
    const { kind } = n % 20 === 0 ? judge(WITH_FUEL, evidence, n > holdMessages) : { kind: "wait" };
    if (kind !== "wait") return kind;
  }
  return "wait";
}

const SEEDS = Array.from({ length: 100 }, (_, i) => i + 1);

test.each([0.005, 0.2, 0.9])("never takes back by chance if both versions fail at %s", (rate) => {
  const kinds = SEEDS.map((seed) => runStep(seed, { stable: rate, canary: rate }, Infinity));
  expect(kinds).not.toContain("roll-back");
});

test("always takes back a version that fails one message in five, even without a hold", () => {
  const kinds = SEEDS.map((seed) => runStep(seed, { stable: 0.005, canary: 0.2 }, 0));
  expect(new Set(kinds)).toEqual(new Set(["roll-back"]));
});
