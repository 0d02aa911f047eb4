import { expect, test } from "vitest";
import { loadConfig } from "../../../../src/base/config/config.ts";
import type { CaxtonError } from "../../../../src/base/errors.ts";

const URL = "https://login.example.org";

function findingsOf(...sets: string[]): string {
  try {
    loadConfig({ sets });
    return "";
  } catch (error) {
    return (error as CaxtonError).findings
      .map(({ at, message, hint }) => `${at} ${message} ${hint}`)
      .join("\n");
  }
}

test.each([
  `[{url: ${URL}, audience: caxton}]`,
  JSON.stringify([{ url: URL, audience: "caxton" }], undefined, 2),
  `- url: ${URL}\r\n  audience: caxton\r\n`,
])("reads the issuers from a variable: %j", (text) => {
  expect(loadConfig({ env: { CAXTON_AUTH_ISSUERS: text } }).auth.issuers).toMatchObject([
    { name: "default", url: URL, audience: "caxton", userClaim: "sub", clockToleranceMs: 60_000 },
  ]);
});

test.each([
  [`[{url: ${URL}}]`, "auth.issuers.0.audience is required"],
  [`[{url: ${URL}, audience: ","}]`, "must name an audience"],
  ["[{url: http://login.example.org, audience: a}]", "only for loopback"],
  [
    `[{url: ${URL}/.well-known/openid-configuration, audience: a}]`,
    "without a query or /.well-known",
  ],
  [`[{url: ${URL}, audience: a, clientID: b}]`, 'Did you mean "clientId"'],
  [`[{url: ${URL}, audience: a, requiredClaims: {id: 7}}]`, "in quotes"],
  [`[{url: ${URL}, audience: a}, {url: ${URL}/b, audience: a}]`, "its own name"],
  [`[{url: ${URL}, audience: a}, {name: b, url: ${URL}, audience: b}]`, "its own url"],
  [URL, "expected an array"],
  ["[{url", "expected an array"],
  // Must not count as an empty list, with which the node would need no login.
  ["", "expected an array"],
  ["null", "expected an array"],
])("refuses the issuers %j", (text, finding) => {
  expect(findingsOf(`auth.issuers=${text}`)).toContain(finding);
});

test("refuses an empty variable, whose value may have got lost", () => {
  expect(() => loadConfig({ env: { CAXTON_AUTH_ISSUERS: "" } })).toThrow("not valid");
});

test("refuses an authority of clients without TLS", () => {
  expect(findingsOf("api.tls.clientCa=ca.crt")).toContain("is required with api.tls.clientCa");
});
