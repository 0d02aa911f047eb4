/** The part of rest.test.ts that calls the paths of rollouts, rollbacks and pins. */
import { expect } from "vitest";
import { fixtureModule, manifest } from "../support/wire.ts";

type Call = (
  verb: string,
  path: string,
  body?: unknown,
) => Promise<{ status: number; json: unknown }>;

export async function checkReleasePaths(call: Call): Promise<void> {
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
}
