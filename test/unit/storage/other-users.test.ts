/** Data directories with files of other users. */
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "../../../src/base/config/config.ts";
import { createLogger } from "../../../src/base/log/log.ts";
import { openStorage } from "../../../src/storage/index.ts";

const [NODE_USER, OTHER_USER] = [60_001, 60_002];
const asRoot = test.runIf(process.geteuid!() === 0);

/** Ignores TMPDIR, which other users may be unable to enter. */
function temporaryDirectory(): string {
  const directory = mkdtempSync("/tmp/caxton-users-");
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function failureOfOpening(directory: string, engine: string) {
  const sets = [`storage.directory=${directory}`, `storage.engine=${engine}`];
  const config = loadConfig({ file: undefined, env: {}, sets });
  const log = createLogger({ ...config.log, level: "silent" });
  process.seteuid!(NODE_USER);
  try {
    await (await openStorage({ config, log, env: {}, onFailed: () => undefined })).close();
    return undefined;
  } catch (error) {
    return error;
  } finally {
    process.seteuid!(0);
  }
}

asRoot("refuses data of nats-server that root has written", async () => {
  const directory = temporaryDirectory();
  const messages = join(directory, "nats/msgs");
  mkdirSync(messages, { recursive: true });
  for (const path of [directory, join(directory, "nats"), messages]) chownSync(path, NODE_USER, 0);
  writeFileSync(join(messages, "2.blk"), "", { mode: 0o600 });
  expect(await failureOfOpening(directory, "jetstream")).toMatchObject({
    code: "INVALID_CONFIG",
    findings: [
      {
        message: expect.stringContaining("nats/msgs/2.blk"),
        hint: expect.stringContaining(`chown -R ${NODE_USER} ${directory}`),
      },
    ],
  });
});

asRoot("names the owner of another user's directory", async () => {
  const directory = temporaryDirectory();
  chownSync(directory, OTHER_USER, 0);
  chmodSync(directory, 0o700);
  const hint = `The node runs as user ${NODE_USER}. The directory belongs to user ${OTHER_USER}. Run this as that user, or name another directory.`;
  expect(await failureOfOpening(directory, "embedded")).toMatchObject({ findings: [{ hint }] });
});
