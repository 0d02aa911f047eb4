import { expect, test } from "vitest";
import {
  firstWebSetting,
  httpRoutesSchema,
  matchRoute,
  routeFindings,
} from "../../../../src/actors/agent/http-routes.ts";
import { webSettings } from "../../../../src/base/config/config-rest.ts";

const routes = (settings: object) => httpRoutesSchema.parse([{ path: "/", ...settings }]);

test.each([
  ["/*", "/", ""],
  ["/*", "/a/b/", "a/b/"],
  ["/files/*", "/files", ""],
  ["/files/*", "/filesystem", undefined],
  ["/{id}/*", "/", undefined],
])("%s has in %s the rest %s", (path, asked, rest) => {
  expect(matchRoute(routes({ path })[0]!, asked)?.get("rest")).toBe(rest);
});

test.each([
  ...["", "*", "/a*", "/*/a", "//*"].map((path) => ({ path })),
  ...["https://example.org/", "example.org", "https://*.example.org", "null"].map((origin) => ({
    origins: [origin],
  })),
  ...["default", [], ["Staff"]].map((users) => ({ users })),
])("refuses a route with %j", (settings) => {
  expect(() => routes(settings)).toThrow(Object.keys(settings)[0]);
});

test.each([
  [{ users: true, key: "chat-{user}" }, undefined],
  [{ users: true, path: "/{id}", key: "chat-{user}/{id}" }, undefined],
  [{ path: "/{user}", key: "{user}" }, undefined],
  [{ key: "{user}" }, "key"],
  [{ users: true, path: "/{id}", key: "{id}/{user}/{id}" }, "key"],
  [{ users: true, public: true, key: "{user}" }, "key"],
  [{ users: true, path: "/{user}" }, "path"],
  [{ users: true, signature: { scheme: "github", secret: "a" } }, "users"],
  [{ path: "/{rest}/*" }, "path"],
])("%j has a fault in %s", (settings, at) => {
  expect(routeFindings(routes(settings))[0]?.at).toBe(at && `spec.http.0.${at}`);
});

test.each([
  { method: "ANY" },
  { method: "OPTIONS" },
  { path: "/*" },
  { users: true },
  { origins: [] },
])("%j needs a newer cluster", (settings) => {
  expect(firstWebSetting(routes(settings))).toBe(`spec.http.0.${Object.keys(settings)[0]}`);
});

test("refuses a key that the users al and al-ice could share", () => {
  const findings = routeFindings(routes({ users: true, path: "/{id}", key: "{user}-{id}" }));
  expect(findings).toMatchObject([{ at: "spec.http.0.key", hint: "Write it like {user}/{id}." }]);
});

test("a route of an earlier release gets no new key, which would change its agent's version", () => {
  const before = { method: "POST", path: "/", key: "default", public: false };
  expect(routes({})).toStrictEqual([{ ...before, timeoutMs: 30_000, requestsMax: 100 }]);
  expect(firstWebSetting(routes({}))).toBeUndefined();
});

test.each(["a.example.org", "a.example.org:80=x/y", "a.example.org=x", "a=x/y,a=x/z"])(
  "refuses the host names %s",
  (text) => {
    expect(() => webSettings.agentHosts.parse(text)).toThrow("must be pairs");
  },
);
