/** The variables at a past turn are those that the program has reported in that turn. `npm run history-property` runs more rounds. */
import { onTestFinished, test } from "vitest";
import { SeededRandom } from "../../src/base/random.ts";
import {
  edited,
  filesOf,
  firstVersion,
  type Version,
} from "../agents/variables/random-programs.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { checkReportedHistory, FREQUENT_CHECKPOINTS } from "../support/reported-history.ts";
import { roundsOr } from "../support/rounds.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 1, seed: 1, timeout: 120_000 });

/** Describes values by ordinary means, such as iterators and getters, which the server does not use. */
const DESCRIBE = `
function describe(value, open, budget) {
  if (budget.left-- < 0 || open.length > 40) throw "too large";
  if (value === undefined) return { $undefined: true };
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (value === helper) return { $function: "helper" };
  if (typeof value !== "object" || value === null) return value;
  if (open.includes(value)) return { $cycle: open.indexOf(value) + 1 };
  const inner = (one) => describe(one, [value, ...open], budget);
  if (value instanceof Date) return { $date: value.toJSON() };
  if (value instanceof Uint8Array) return { $bytes: [...value].map((byte) => (256 + byte).toString(16).slice(1)).join("") };
  if (value instanceof Float64Array) return { $class: "Float64Array", $items: [...value] };
  if (value instanceof Map) return { $map: [...value].map((pair) => pair.map(inner)) };
  if (value instanceof Set) return { $set: [...value].map(inner) };
  if (Array.isArray(value)) return Array.from(value, inner);
  const fields = Object.fromEntries(Object.entries(value).map(([key, one]) => [key, inner(one)]));
  return value instanceof Box ? { $class: "Box", "#items": inner(value.items), ...fields } : fields;
}`;

function reportingFiles(version: Version): Record<string, string> {
  const { "index.js": steps, ...others } = filesOf(version);
  const read = version.variables.map(
    ({ name, isMoved }, i) => `${name}: ${isMoved ? "moved" : "steps"}.get${i}()`,
  );
  const index = `import * as steps from "./steps.js"; import * as moved from "./moved.js";
    import { Box, helper, pool } from "./shared.js";
    export { migrations } from "./steps.js";
    ${DESCRIBE}
    function run(list) {
      steps.onMessage({ text: JSON.stringify(list) });
      const variables = { ${read.join()}, pool, count: steps.getCount() };
      for (const name in variables) {
        try { variables[name] = describe(variables[name], [], { left: 500 }); } catch (thrown) { variables[name] = thrown; }
      }
      return variables;
    }
    export async function onMessage({ text }, ctx) {
      const { kind, first, second } = JSON.parse(text);
      const reports = [run(first)];
      if (kind === "fail") throw new Error("on purpose");
      if (kind === "wait") { await ctx.sleep(1); reports.push(run(second)); }
      return JSON.stringify(reports);
    }`;
  return {
    ...others,
    "index.js": index,
    "steps.js": `${steps!}\nexport const getCount = () => count;`,
  };
}

test("random programs show at each past turn what they have reported", { timeout }, async () => {
  const node = await AgentKernel.start(FREQUENT_CHECKPOINTS);
  onTestFinished(() => node.stop());
  for (let round = seed; round < seed + rounds; round++) {
    const random = new SeededRandom(round);
    const name = `seed-${round}`;
    let version: Version | undefined;
    const deploy = async (): Promise<void> => {
      const before = version?.variables ?? [];
      // An empty list of migrations would be a variable.
      version = version
        ? edited(version, random)
        : { ...firstVersion(random, false), migrations: 1 };
      const names = before.map((old, i) => [old.name, version!.variables[i]!.name] as const);
      const rename = Object.fromEntries(names.filter(([from, to]) => from !== to));
      await node.deploy(name, reportingFiles(version), { upgrade: { rename } });
    };
    const step = () => [random.below(200), random.below(99), random.below(99)];
    const steps = () => Array.from({ length: random.below(5) }, step);
    await checkReportedHistory(node, name, { deploy, steps }, random);
  }
});
