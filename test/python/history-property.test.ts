/** The variables at a past turn are those that the program has reported in that turn. TEST_ROUNDS and TEST_SEED give more rounds. */
import { onTestFinished, test } from "vitest";
import { SeededRandom } from "../../src/base/random.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { checkReportedHistory, FREQUENT_CHECKPOINTS } from "../support/reported-history.ts";
import { roundsOr } from "../support/rounds.ts";
import { manifest } from "../support/wire.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 1, seed: 1, timeout: 120_000 });

/** First values, each with a statement that adds the value `x` to the variable `v`. */
const KINDS = [
  ["0", "v = x"],
  ["[]", "v.append(x)"],
  ["{}", "v[f'k{n % 3}'] = x"],
  ["{0: None}", "v[n % 3] = x"],
  ["set()", "v.add(n)"],
  ["Box(None)", "v.item = x"],
] as const;
const VALUES = [
  "n + 0.5",
  "f'é😀{n}'",
  "(n + 2) ** 70",
  "bytes([n])",
  "Box(v0)",
  "(n, v1)",
  "date.fromordinal(n + 1)",
];

const programOf = (kinds: readonly number[]): string => `
import dataclasses, json
from datetime import date

@dataclasses.dataclass
class Box:
    item: object

${kinds.map((kind, i) => `v${i} = ${KINDS[kind]![0]}`).join("\n")}

def describe(value, around=()):
    if id(value) in around: return {"$cycle": around.index(id(value)) + 1}
    inner = lambda one: describe(one, (id(value), *around))
    match value:
        case int() if value >= 2**53: return {"$bigint": str(value)}
        case bytes(): return {"$bytes": value.hex()}
        case date(): return {"$date": str(value)}
        case set(): return {"$set": [*value]}
        case Box(item): return {"$class": "Box", "item": inner(item)}
        case list() | tuple(): return [*map(inner, value)]
        case {0: _}: return {"$map": [[key, inner(one)] for key, one in value.items()]}
        case dict(): return {key: inner(one) for key, one in value.items()}
    return value

def run(statements):
    for n, value, statement in statements:
        exec(statement, globals(), {"n": n, "x": eval(value, {**globals(), "n": n})})
    described = {f"v{i}": describe(globals()[f"v{i}"]) for i in range(${kinds.length})}
    return {name: one if len(json.dumps(one)) < 10_000 else "too large" for name, one in described.items()}

async def handle(message, ctx):
    request = json.loads(message.text)
    reports = [run(request["first"])]
    if request["kind"] == "fail": raise ValueError("on purpose")
    if request["kind"] == "wait":
        await ctx.sleep(0.001)
        reports.append(run(request["second"]))
    return json.dumps(reports)
`;

test("random programs show at each past turn what they have reported", { timeout }, async () => {
  const node = await AgentKernel.start(FREQUENT_CHECKPOINTS);
  onTestFinished(() => node.stop());
  for (let round = seed; round < seed + rounds; round++) {
    const random = new SeededRandom(round);
    const name = `seed-${round}`;
    const kinds = [random.below(KINDS.length), random.below(KINDS.length)];
    const deploy = () => {
      kinds.push(random.below(KINDS.length));
      const files = new Map([["agent.py", programOf(kinds)]]);
      const source = { kind: "source", language: "python", files } as const;
      return node.kernel.agents.deploy({ manifest: manifest(name), source, resetMemory: false });
    };
    const step = () => {
      const i = random.below(kinds.length);
      const statement = KINDS[kinds[i]!]![1].replace("v", `v${i}`);
      return [random.below(200), VALUES[random.below(VALUES.length)], `global v${i}; ${statement}`];
    };
    const steps = () => Array.from({ length: random.below(3) }, step);
    await checkReportedHistory(node, name, { deploy, steps }, random);
  }
});
