import { RuleTester } from "oxlint/plugins-dev";
import { describe, test } from "vitest";
import plugin from "../../scripts/lint-rules.ts";

RuleTester.describe = describe;
RuleTester.it = test;

new RuleTester().run("no-list-as-arguments", plugin.rules["no-list-as-arguments"] as never, {
  valid: [
    "const all = [...a, ...b]",
    "(...args) => () => call(1, ...args)",
    "function f(...args) { g.apply(this, args) }",
    "recovery.apply(sequence, frame)",
  ],
  invalid: [
    "list.push(...many)",
    "list.splice(0, 1, ...many.slice(1))",
    "Math.max(0, ...many)",
    "new Set(...many)",
    "ownFunction(...many)",
    "(many) => call(...many)",
    "String.fromCharCode.apply(null, many)",
    "Math.min.apply(Math, many)",
    "list.push.apply(list, many)",
  ].map((code) => ({ code, errors: 1 })),
});

new RuleTester().run("no-bare-cluster-version", plugin.rules["no-bare-cluster-version"] as never, {
  valid: ["state.clusterVersion >= version", "checkpointVersion >= 8"],
  invalid: ["state.clusterVersion < 3", "2 <= clusterVersion", "clusterVersionOf(api) >= 5"].map(
    (code) => ({ code, errors: 1 }),
  ),
});
