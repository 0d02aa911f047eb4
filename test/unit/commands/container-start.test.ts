import { expect, test } from "vitest";
import { wildcardFor } from "../../../src/commands/container-start.ts";

test.each([
  ["IPv4", ["10.0.0.2", "fe80::1"], "0.0.0.0"],
  ["both", ["10.0.0.2", "fd00::2"], "0.0.0.0"],
  ["IPv6", ["fd00::2", "fe80::1"], "::"],
  ["IPv6, and IPv4 only for the way out", ["2001:db8::2", "169.254.172.2"], "::"],
  ["no network", [], "0.0.0.0"],
])("the image chooses its listen address for %s", (_, addresses, host) => {
  expect(wildcardFor(["127.0.0.1", "::1", ...addresses])).toBe(host);
});
