import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "../../../src/base/config/config.ts";
import { createLogger } from "../../../src/base/log/log.ts";
import { withoutStartTimeout } from "../../../src/node/service-manager.ts";
import { temporaryDirectory } from "../storage/support.ts";

test("asks systemd for more time only while the work lasts", async () => {
  const folder = await temporaryDirectory();
  const told = join(folder, "told");
  writeFileSync(join(folder, "systemd-notify"), `#!/bin/sh\necho "$*" >> ${told}\n`, {
    mode: 0o755,
  });
  vi.stubEnv("NOTIFY_SOCKET", join(folder, "socket")).stubEnv("PATH", folder);
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.unstubAllEnvs().useRealTimers());
  const work = Promise.withResolvers<string>();
  const log = createLogger(loadConfig({ file: undefined, env: {}, sets: [] }).log);
  const waiting = withoutStartTimeout(work.promise, log);
  vi.advanceTimersToNextTimer();
  work.resolve("done");
  expect(await waiting).toBe("done");
  expect(vi.getTimerCount()).toBe(0);
  await expect.poll(() => readFileSync(told, "utf8")).toBe("EXTEND_TIMEOUT_USEC=60000000\n");
});
