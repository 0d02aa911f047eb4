/** Expressions and variables of agents in Python, in the real interpreter. */
import { expect, test } from "vitest";
import { SoloScripts } from "../support/solo-scripts.ts";
import { actorAfter } from "./guest.ts";

const FILES = {
  "agent.py": `
import asyncio, collections, dataclasses, datetime, decimal, enum, logging, typing
import other, state
from state import prices
class Plan(enum.Enum): PRO = 1
class Pair(typing.NamedTuple): left: int; right: int
@dataclasses.dataclass(slots=True)
class Line: name: str; price: int
class Cart:
    made = 0
    def __init__(self): self.lines = []; Cart.made += 1
    @property
    def total(self): return sum(line.price for line in self.lines)
    def __repr__(self): raise RuntimeError
class Odd(list):
    def __iter__(self): raise RuntimeError
def loop():
    while True: pass
def deep(): return deep()
cart, history, kept = Cart(), Odd(), None
`,
  "state.py": `prices = {"tea": 5}\ncount = 1\nonly = "here"`,
  "other.py": `count = 2\nlen = None`,
};

const actor = actorAfter(
  FILES,
  "global kept; kept = ctx",
  'cart.lines.append(Line("tea", 5)); history.append("é"); ctx.state.put("profile", {"name": "Ada"})',
);
const beside = (sets: string[] = [], one = actor) => {
  const { manifest } = one["solo"]["revision"];
  const limits = { ...manifest.limits, memoryPagesMax: 320 };
  return new SoloScripts(() => one["solo"], { manifest: { ...manifest, limits } }, sets);
};
const scripts = beside();

test("an expression sees the names of all files, the key-value state and the key", async () => {
  expect(
    await scripts.value(
      "[cart.total, [prices[k] + n for k in prices for n in (state.count,)], only]",
    ),
  ).toEqual([5, [6], "here"]);
  expect(await scripts.result(" len(history) > 3")).toEqual({
    kind: "value",
    json: "false",
    isTruthy: false,
    isCut: false,
  });
  expect(
    await scripts.value(
      '__actor__.key, __actor__.state.get_json("profile"), __actor__.variables["other.py:count"]',
    ),
  ).toEqual(["one", { name: "Ada" }, 2]);
  expect(await scripts.failure("count")).toMatch(
    /Several files have count: write __actor__.variables\["other.py:count"\] or/,
  );
});

test("the variables are listed without running code of the author", async () => {
  const { kept, ...variables } = await scripts.variables();
  expect(kept).toHaveProperty("$class", "Context");
  expect(variables).toEqual({
    "other.py:count": 2,
    len: null,
    prices: { tea: 5 },
    "state.py:count": 1,
    only: "here",
    "Cart.made": 1,
    cart: { $class: "Cart", lines: [{ $class: "Line", name: "tea", price: 5 }] },
    history: ["é"],
  });
});

test("values that JSON lacks stay readable, and long ones are cut", async () => {
  const forms: Record<string, unknown> = {
    "{(1, 2): {3}}": { $map: [[[1, 2], { $set: [3] }]] },
    '2**64, float("nan"), -1e999, b"\\x01\\xff"': [
      { $bigint: "18446744073709551616" },
      { $number: "NaN" },
      { $number: "-Infinity" },
      { $bytes: "01ff" },
    ],
    'datetime.date(2020, 1, 2), decimal.Decimal("1.10")': [
      { $date: "2020-01-02" },
      { $class: "Decimal", value: "1.10" },
    ],
    "Plan.PRO, Pair(1, 2), collections.deque([1])": [
      { $enum: "Plan.PRO" },
      { $class: "Pair", left: 1, right: 2 },
      [1],
    ],
    "loop, asyncio.Future(), KeyError(1)": [
      { $function: "loop" },
      { $promise: "pending" },
      { $error: "KeyError", args: [1] },
    ],
    "logging.getLogger('shop'), asyncio.get_running_loop()": [
      { $class: "Logger", value: expect.stringContaining("shop") },
      { $class: expect.any(String) },
    ],
    "(a := [], a.append({'a': a}))[0]": [{ a: { $cycle: 2 } }],
    '"\\ud800\\n😀"': "\ud800\n😀",
  };
  for (const [expression, form] of Object.entries(forms))
    expect(await scripts.value(expression), expression).toEqual(form);
  const short = beside(["limits.scriptResultLengthMax=200"]);
  for (const expression of [
    '"\\n" * 10**6',
    "[0] * 10**5",
    "bytes(10**6)",
    "dict.fromkeys(range(10**4))",
    "{'k' * 10**5: 1}",
  ]) {
    const json = expect.stringMatching(/^(?=.*"\$cut":\d+).{1,400}$/);
    expect(await short.result(expression), expression).toMatchObject({ isCut: true, json });
  }
});

test("an expression that fails or tries an effect gets a clear error, and changes nothing", async () => {
  const limited = beside(["limits.scriptFuelMax=500000000"]);
  const before = actor["solo"].save();
  const failures: Record<string, RegExp> = {
    "cart.": /^SCRIPT_INVALID: this is no expression in Python: SyntaxError/,
    "history.clear() or 1 / 0": /^SCRIPT_FAILED: [^]*ZeroDivisionError: division by zero$/,
    "loop()": /^SCRIPT_LIMIT_EXCEEDED: .*scriptFuelMax/,
    "deep()": /^SCRIPT_LIMIT_EXCEEDED: the script nests too many calls/,
    "bytearray(10**8)": /^SCRIPT_LIMIT_EXCEEDED: .*scriptMemoryBytesMax/,
    'kept.send("default/other/a", "x")': /^SCRIPT_FAILED: an expression can't send/,
    '__actor__.state.put("profile", "x")':
      /^SCRIPT_FAILED: an expression can't change the key-value state/,
  };
  for (const [expression, failure] of Object.entries(failures)) {
    expect(await limited.failure(expression), expression).toMatch(failure);
    expect(await limited.value("len(history)")).toBe(1);
  }
  const after = actor["solo"].save();
  expect(after.image.pages.equals(before.image.pages)).toBe(true);
  expect(after.state).toEqual(before.state);
});

test("an actor with a full memory can be inspected", async () => {
  const fill = "try:\n  while True: pile.append(bytes(5000))\nexcept MemoryError: del pile[-40:]";
  const full = actorAfter("pile = []\nplan = 'pro'", fill);
  expect(full.memoryBytes).toBeGreaterThan(280 * 65_536);
  expect(await beside([], full).variables()).toMatchObject({
    plan: "pro",
    pile: expect.any(Array),
  });
  expect(await beside([], full).value("len(bytearray(60 * 10**6))")).toBe(60e6);
});
