/** The memory that waiting uploads may take on a node. */
import { expect, test } from "vitest";
import type { ApiContext } from "../../../src/api/request.ts";
import { agentService } from "../../../src/api/service/agent-service.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import type { DeployAgentRequest } from "../../../src/gen/caxton/v1/agent.ts";

test("refuses a deployment while large uploads are being built", async () => {
  const builds = Promise.withResolvers<never>();
  const kernel = { agents: { deploy: () => builds.promise } };
  const api = { kernel, config: new LiveConfig({}) } as unknown as ApiContext;
  const deployAgent = agentService(api).deployAgent as (
    request: DeployAgentRequest,
  ) => Promise<unknown>;
  const deploy = (bytes: number) =>
    deployAgent({
      manifest: "{}",
      source: { $case: "module", value: new Uint8Array(bytes) },
      resetMemory: false,
    }).catch((error: unknown) => error);
  const all = [deploy(64 * 1024 ** 2), deploy(64 * 1024 ** 2), deploy(8)];
  const failure = new Error("built");
  builds.reject(failure);
  expect(await Promise.all(all)).toMatchObject([failure, failure, { code: "OVERLOADED" }]);
  expect(await deploy(8)).toBe(failure);
});
