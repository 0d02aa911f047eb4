import { expect, test } from "vitest";
import type { HttpResponse } from "../../../../src/actors/egress/sender/http-client.ts";
import { parseRequest } from "../../../../src/actors/egress/http-message.ts";
import { redirected } from "../../../../src/actors/egress/sender/redirects.ts";

test.each([
  ["/next", "https://example.com/next"],
  ["/größe#part", "https://example.com/gr%C3%B6%C3%9Fe"],
  ["http://other.example.com", "http://other.example.com/"],
  ["file:///etc/passwd", undefined],
  ["data:text/plain,hello", undefined],
  ["https://", undefined],
])("a redirect to %s leads to %s", (location, url) => {
  const request = parseRequest(Buffer.from("GET https://example.com/ HTTP/1.1\r\n\r\n"));
  const headers = { location: Buffer.from(location).toString("latin1") };
  const response = { statusCode: 302, headers } as unknown as HttpResponse;
  expect(redirected(request, response, [])?.url.href).toBe(url);
});
