import { expect, test } from "vitest";
import { Rights } from "../../../src/api/auth/rights.ts";
import { withoutEventPaths } from "../../../src/api/service/event-paths.ts";

const TOKEN = `7-${"x".repeat(21)}A`;
const rights = new Rights({
  subject: "user:zoe",
  sub: "zoe",
  grants: [{ subject: "user:zoe", role: "caller", scope: "shop/cart/Zoë 1" }],
  permissionsOf: () => ["messages.send"],
});
const shown = (text: string) =>
  withoutEventPaths(text, rights, (namespace) => namespace === "shop");

test.for([
  `/events/shop/cart/other/${TOKEN}`,
  String.raw`\/events\/shop\/cart\/a\/${"7-xxxxxxxxxxxxxxxxxxxxxA"}`,
])("masks %s", (path) => expect(shown(path)).toMatch(/7-hidden_{16}$/));

test.for([
  ["the caller's own event", `/events/shop/cart/Zo~C3~AB~201/${TOKEN}`],
  ["a URL of no agent", `https://example.org/events/berlin/2026/talks/${TOKEN}`],
  ["a longer segment", "/events/shop/cart/talks/12-introduction-to-webassembly"],
  ["a long run of backslashes", `events/shop/cart/${"\\".repeat(4_000_000)}`],
] as const)("leaves %s", ([, text]) => expect(shown(text) === text).toBe(true));
