import { expect, test } from "vitest";
import { loginCaller } from "../../../src/api/auth/caller.ts";
import { Rights } from "../../../src/api/auth/rights.ts";
import { actorAt, parseScope, pathOf, SERVER, type Scope } from "../../../src/api/auth/scope.ts";
import { BUILT_IN_ROLES } from "../../../src/base/access/permissions.ts";

function adminOf(scope: string, sub = "alice"): Rights {
  const grants = [{ subject: "users", role: "admin", scope }];
  const permissionsOf = (role: string) => BUILT_IN_ROLES.get(role);
  return new Rights({ subject: `user:${sub}`, sub, grants, permissionsOf });
}

test.for([
  ["*", "alice", "pay/ledger/x", true],
  ["shop", "alice", "shop/cart/x", true],
  ["shop", "alice", "shop-eu/cart/x", false],
  ["shop/cart", "alice", "shop/carts/x", false],
  ["shop/cart/default", "alice", "shop/cart", true],
  ["shop/cart/eu-*", "alice", "shop/cart/eu-1/2", true],
  ["shop/cart/{sub}", "a/b", "shop/cart/a/b", true],
  ["shop/cart/{sub}", "*", "shop/cart/alice", false],
  ["shop/cart/{sub}", "$&", "shop/cart/$&", true],
  ["shop/cart/{sub}", "alice", "shop/cart/{sub}", false],
  ["shop/cart/u-{sub}", "", "shop/cart/u-", false],
  ["shop/cart/{sub}/*", "alice", "shop/cart/alice/1", true],
  ["shop/cart/{sub}/*", "alice/1", "shop/cart/alice/1/x", false],
] as const)("the scope %s of %s has %s: %s", ([scope, sub, address, isCovered]) => {
  expect(adminOf(scope, sub).allows("messages.send", actorAt(address))).toBe(isCovered);
});

test("counts permissions for the server only in a grant for everything", () => {
  expect(adminOf("shop").grantWithin("server.backup", SERVER)).toBeUndefined();
  expect(adminOf("shop").allows("server.configure", { namespace: "shop" })).toBe(false);
  expect(adminOf("*").allows("server.backup", SERVER)).toBe(true);
});

test("lets a user give their own key, but not the keys of all users", () => {
  const missing = (scope: string) =>
    adminOf("shop/cart/{sub}").missingToGive(["messages.send"], parseScope(scope) as Scope);
  expect(missing("shop/cart/alice")).toBeUndefined();
  expect(missing("shop/cart/{sub}")).toBe("access.grant");
  expect(missing("shop/cart/alice*")).toBe("access.grant");
});

test.for(["shop/*", "shop/*/*", "shop"])("stores the scope %s as the namespace", (text) => {
  expect(pathOf(parseScope(text) as Scope)).toBe("shop");
});

test.for([
  "",
  "/",
  "Shop",
  "shop/",
  "sh*",
  "*/cart",
  "shop/*/a",
  "shop/cart/",
  "shop/cart/a*b",
  "shop/cart/{user}",
  "{sub}",
  "shop/cart/{sub}{sub}",
])("refuses the scope %j", (text) => {
  expect(parseScope(text)).toBeTypeOf("string");
});

test("gives each login a client name of its own, which is no address and no suffix of another", () => {
  const long = "x".repeat(200);
  const names = ["a", "a:b", "a%3Ab", "a/b/c", "é", `${long}1`, `${long}2`].map(
    (name) => loginCaller({ subject: `user:${name}`, sub: name, memberOf: [] }).name,
  );
  expect(new Set(names).size).toBe(names.length);
  for (const name of names) expect(name).toMatch(/^user:[\x21-\x2e\x30-\x39\x3b-\x7e]{1,95}$/);
});
