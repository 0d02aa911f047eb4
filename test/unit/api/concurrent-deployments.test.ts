/** The memory that waiting uploads may take on a node. */
import { expect, test } from "vitest";
import type { ApiContext } from "../../../src/api/request.ts";
import { agentService } from "../../../src/api/service/agent-service.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import type { DeployAgentRequest } from "../../../src/gen/caxton/v1/agent.ts";

function service() {
  const builds = Promise.withResolvers<never>();
  const kernel = { agents: { deploy: () => builds.promise } };
  const gate = { rightsOf: (namespace: string) => ({ scopesOf: () => [{ namespace }] }) };
  const api = { kernel, gate, config: new LiveConfig({}) } as unknown as ApiContext;
  const deployAgent = agentService(api).deployAgent as (
    request: DeployAgentRequest,
    call: unknown,
  ) => Promise<unknown>;
  const deploy = (bytes: number, caller = "shop") => {
    const source = { $case: "module", value: new Uint8Array(bytes) } as const;
    const request = { manifest: "{}", source, resetMemory: false };
    return deployAgent(request, { caller }).catch((error: unknown) => error);
  };
  return { builds, deploy };
}

const failure = new Error("built");
const REFUSED = { code: "OVERLOADED" };

test("refuses a deployment while large uploads are being built", async () => {
  const { builds, deploy } = service();
  const all = [deploy(64 * 1024 ** 2), deploy(64 * 1024 ** 2), deploy(8), deploy(8, "pay")];
  builds.reject(failure);
  expect(await Promise.all(all)).toMatchObject([failure, failure, REFUSED, failure]);
  expect(await deploy(8)).toBe(failure);
});

test("accepts a team's deployment while another team has as many as the limit", async () => {
  const { builds, deploy } = service();
  const all = [...Array.from({ length: 9 }, () => deploy(8)), deploy(8, "pay")];
  builds.reject(failure);
  expect((await Promise.all(all)).slice(7)).toMatchObject([failure, REFUSED, failure]);
});
