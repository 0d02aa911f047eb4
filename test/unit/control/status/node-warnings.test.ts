import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { startKernel } from "../../../../src/node/start-kernel.ts";
import { AuditLog } from "../../../../src/api/audit/audit-log.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import type { Logger } from "../../../../src/base/log/log.ts";
import { openEmbeddedStorage, type Storage } from "../../../../src/storage/index.ts";
import { removeFolders, temporaryFolder } from "../../../integration/nats/support.ts";

test("the status has the failing tasks of the node's other parts until they stop, and none of another node", async () => {
  const sets = [`storage.directory=${temporaryFolder()}`, "workers.count=1", "partitions.count=1"];
  const [config, log] = [loadConfig({ sets }), pino({ enabled: false })];
  const storage = await openEmbeddedStorage(config.storage);
  const kernel = await startKernel({ storage, config, log });
  onTestFinished(async () => {
    await kernel.stop();
    await storage.close();
    removeFolders();
  });
  const broken = (): Promise<never> => Promise.reject(new Error("broken"));
  const records = { get: broken, list: broken } as unknown as Storage["records"];
  const auditLog = (of: Logger): AuditLog =>
    new AuditLog({
      records,
      config: { current: config },
      log: of,
      revealsToken: () => false,
      now: Date.now,
    });
  const [own, other] = [auditLog(log), auditLog(pino({ enabled: false }))];

  await Promise.all([own.upkeep(), other.upkeep()]);
  expect((await kernel.node.status()).warnings).toEqual([
    expect.stringMatching(/^maintaining the audit log has failed for \d+ s: broken$/),
  ]);
  await Promise.all([own.stop(), other.stop()]);
  expect((await kernel.node.status()).warnings).toEqual([]);
});
