import { describe, expect, test } from "vitest";
import { httpRoutesSchema } from "../../../../src/actors/agent/http-routes.ts";
import { newToken, revealsToken } from "../../../../src/api/auth/token.ts";
import { messageOf, type RouteRequest } from "../../../../src/api/web/request-message.ts";

const OPERATOR_TOKEN = "an/operator+chose=this&token".padEnd(40, "!");
const gate = { revealsToken: (text: string) => revealsToken(text, OPERATOR_TOKEN) };

function message(
  settings: object,
  { query = "", ...request }: Partial<RouteRequest> & { query?: string },
  path = "/in",
) {
  const [route] = httpRoutesSchema.parse([{ path: "/in", public: true, ...settings }]);
  const place = {
    agent: "shop/web",
    origin: "http://localhost",
    base: "/agents/shop/web",
    path,
    query,
  };
  const target = {
    ...place,
    route: route!,
    parameters: new Map(),
    bodyBytesMax: 100,
    largeBodies: undefined,
    isDurable: true,
  };
  const empty = { method: "POST", headers: {}, body: Buffer.alloc(0) };
  return messageOf(target, { ...empty, ...request }, gate);
}

describe.each([
  ["a created token", newToken()],
  ["the operator's token", OPERATOR_TOKEN],
])("a request with %s", (_, token) => {
  const escaped = encodeURIComponent(token).replace("_", "%5F");

  test("loses only the headers, cookies and parameters that have it", () => {
    const headers = {
      authorization: `Basic ${Buffer.from(`ada:${token}`).toString("base64")}`,
      "x-api-key": token,
      "content-type": `text/plain; token=${token}`,
      referer: `https://shop.example/?token=${escaped}`,
      cookie: `login=${token}; basket=3`,
      accept: "text/html",
    };
    const sent = message({}, { headers, query: `a=1&token=${escaped}&b=%20` });
    expect(sent.contentType).toBe("application/octet-stream");
    expect(sent.headers).toEqual({
      ...{ cookie: "basket=3", accept: "text/html" },
      ...{ "http-origin": "http://localhost", "http-base": "/agents/shop/web" },
      ...{ "http-method": "POST", "http-path": "/in", "http-query": "a=1&b=%20" },
    });
    expect(message({}, { query: `token=${token}` }).headers).toMatchObject({ "http-query": "" });
  });

  test("does not make it the key of an actor or the id of a message", () => {
    const headers = { "x-key": token };
    expect(message({ idHeader: "x-key" }, { headers }).id).toBeUndefined();
    const refused = expect.objectContaining({ code: "INVALID_ARGUMENT" }) as Error;
    expect(() => message({ key: "{headers.x-key}" }, { headers })).toThrow(refused);
    expect(() => message({}, {}, `/in/${escaped}`)).toThrow(refused);
  });
});

test("a public route gets the credentials of its own users", () => {
  const headers = { authorization: "Bearer of-the-shop", cookie: "caxton_theme=dark" };
  expect(message({}, { headers }).headers).toMatchObject(headers);
});

test.each([
  ["github", { "x-github-delivery": "d-1" }, '{"id":"other"}', "d-1"],
  ["standard", { "svix-id": "msg_1" }, "", "msg_1"],
  ["stripe", {}, '{"data":{"id":"in_1"},"id":"evt_1"}', "evt_1"],
  ["stripe", { "x-own": "mine" }, '{"id":"evt_1"}', "mine"],
  ["stripe", {}, "null", undefined],
  ["slack", {}, '{"event_id":"Ev1"}', "Ev1"],
  ["slack", {}, "command=%2Fdeploy", undefined],
])("finds the id of a webhook from %s: %j %s", (scheme, headers, body, id) => {
  const route = { signature: { scheme, secret: "hook" }, idHeader: "X-Own" };
  expect(message(route, { headers, body: Buffer.from(body) }).id).toBe(id);
});
