import { expect, onTestFinished, test, vi } from "vitest";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { storageForKernels } from "../../../support/joined-kernels.ts";
import { agentBuilder } from "../../../support/wasm-builder.ts";

test("a new agent does not get the actors of an agent whose deletion was interrupted", async () => {
  // The regular check of the agents would finish the deletion too, but perhaps too late.
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  let isReachable = true;
  const start = await storageForKernels();
  const { kernel, host } = await start(({ own }) => ({
    calls: {
      send: (input) => own.send(input),
      sendRun: (run, listener) => own.sendRun(run, listener),
      ask: (input) => own.ask(input),
      query: (query) => own.query(query),
      deliver: (message) => own.deliver(message),
      control: async (partition, control) => {
        if (!isReachable) throw new CaxtonError("PARTITION_UNAVAILABLE");
        await own.control(partition, control);
      },
    },
  }));
  await host.partitions.assign(["owner"]);
  const manifest = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name: "idle" } };
  const deploy = () =>
    kernel.agents.deploy({
      manifest: JSON.stringify(manifest),
      source: { kind: "module", bytes: agentBuilder().build() },
      resetMemory: false,
    });
  await deploy();
  const content = Buffer.from("hello");
  await kernel.messages.send({ receiver: "default/idle/a", content, contentType: "text/plain" });
  expect(await kernel.agents.get("default", "idle")).toMatchObject({ actors: 1 });

  isReachable = false;
  const deleted = kernel.agents.delete("default", "idle");
  await expect(deleted).rejects.toMatchObject({ code: "PARTITION_UNAVAILABLE" });
  isReachable = true;

  expect((await deploy()).agent).toMatchObject({ actors: 0 });
});
