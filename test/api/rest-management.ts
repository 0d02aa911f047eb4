/** The tests of rest.test.ts for flags, tokens, secrets, releases and backups. They use its server. */
import { expect, test } from "vitest";
import { fixtureModule, manifest } from "../support/wire.ts";

type Call = (
  verb: string,
  path: string,
  body?: unknown,
  headers?: Record<string, string>,
) => Promise<{ status: number; headers: Headers; json: Record<string, unknown> }>;

export function testManagementPaths(call: Call): void {
  test("flags: are set, reported and removed", async () => {
    const flag = "/api/v1/flags/default/probe/prompt.v2";
    const split = [{ name: "a", weight: 100 }, { name: "b" }];
    expect((await call("POST", flag, { split, keys: { named: "b" } })).status).toBe(200);
    const ask = { receiver: "default/probe/named", content: "outcome ordered" };
    await call("POST", "/api/v1/messages:ask", ask);
    expect((await call("GET", `${flag}/report`)).json).toMatchObject({
      variants: [{ actors: 0 }, { actors: 1, outcomes: [{ name: "ordered", count: 1 }] }],
      comparisons: [],
    });
    const { flags } = (await call("GET", "/api/v1/flags?agent=probe")).json;
    expect(flags).toMatchObject([{ name: "prompt.v2", keys: { named: "b" }, set: true }]);
    expect((await call("DELETE", flag)).status).toBe(200);
    expect((await call("DELETE", flag)).status).toBe(404);
  });

  test("a node without an archive and without a pause", async () => {
    const notPaused = { report: { paused: false, agents: [] } };
    expect((await call("GET", "/api/v1/backup/status")).json).toEqual({ timelines: [] });
    expect((await call("GET", "/api/v1/backup/pause")).json).toMatchObject(notPaused);
    expect((await call("POST", "/api/v1/backup/pause:resume")).json).toMatchObject(notPaused);
  });

  test("a token for an end user", async () => {
    const request = { address: "default/absent/ada", user: "ada", lifetimeMs: 60_000 };
    const { json } = await call("POST", "/api/v1/user-tokens", request);
    expect(json["secret"]).toMatch(/^caxton_user_/);
    expect(json["warnings"]).toEqual([expect.stringContaining("No route of default/absent")]);
  });

  test("tokens: the first one closes the server, and revoking the last one opens it", async () => {
    const created = await call("POST", "/api/v1/tokens", { name: "web", lifetimeMs: 60_000 });
    expect(created.json).toMatchObject({ token: { name: "web" }, validTokens: 1 });
    const refused = await call("GET", "/api/v1/tokens");
    expect(refused).toMatchObject({ status: 401, json: { code: "UNAUTHENTICATED" } });
    expect(refused.headers.get("www-authenticate")).toBe("Bearer");
    const headers = { authorization: `Bearer ${String(created.json["secret"])}` };
    const listed = await call("GET", "/api/v1/tokens", undefined, headers);
    expect(listed.json["tokens"]).toEqual([created.json["token"]]);
    const last = await call("DELETE", "/api/v1/tokens/web", undefined, headers);
    expect(last).toMatchObject({ status: 409, json: { code: "LAST_TOKEN" } });
    const revoked = await call("DELETE", "/api/v1/tokens/web?evenLast=true", undefined, headers);
    expect(revoked.json).toEqual({ revoked: 1 });
    expect((await call("GET", "/api/v1/tokens")).json).toEqual({ tokens: [] });
    expect((await call("DELETE", "/api/v1/tokens/web")).json["code"]).toBe("TOKEN_NOT_FOUND");
  });

  test("secrets: are set, listed without their values, and removed", async () => {
    const set = await call("POST", "/api/v1/secrets", { namespace: "a", name: "b", value: "c" });
    expect((await call("GET", "/api/v1/secrets")).json).toEqual({ secrets: [set.json["secret"]] });
    expect((await call("DELETE", "/api/v1/secrets/a/b")).json).toEqual({});
  });

  test("releases: are rolled out, rolled back and pinned", async () => {
    const moduleBase64 = fixtureModule("adder").toString("base64");
    const deployWith = (spec: string, again = false) =>
      call("POST", "/api/v1/agents", { manifest: manifest("rolled", spec), moduleBase64, again });
    const steer = async (verb: string) =>
      (await call("POST", `/api/v1/rollouts/default/rolled:${verb}`, {})).json;
    const canary = "{upgrade: {steps: [{percent: 5, holdMs: 3600000}]}}";
    await deployWith("{}");
    await deployWith(canary);
    expect((await call("GET", "/api/v1/rollouts/default/rolled")).json).toMatchObject({
      rollout: { state: "running", percent: 5 },
    });
    expect(await steer("pause")).toMatchObject({ rollout: { state: "paused" } });
    expect(await steer("resume")).toMatchObject({ rollout: { state: "running" } });
    expect(await steer("abort")).toMatchObject({ rollout: { state: "aborted" } });
    expect((await deployWith(canary)).status).toBe(409);
    await deployWith(canary, true);
    expect(await steer("promote")).toMatchObject({ rollout: { state: "promoted" } });
    const rolledBack = await call("POST", "/api/v1/agents/default/rolled:rollback", {});
    expect(rolledBack.json).toMatchObject({ changed: true });
    expect((await call("GET", "/api/v1/agents/default/rolled/versions")).json).toMatchObject({
      versions: [{ role: "current" }, { role: "rolled-back" }],
    });
    await call("POST", "/api/v1/messages:ask", { receiver: "default/rolled/a", content: "1" });
    for (const verb of ["pin", "unpin"]) {
      const { json } = await call("POST", `/api/v1/actors/default/rolled/a:${verb}`, {});
      expect(json).toMatchObject({ actor: { pinned: verb === "pin" } });
    }
    await call("DELETE", "/api/v1/agents/default/rolled");
  });
}
