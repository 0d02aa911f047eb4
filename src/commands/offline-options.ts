/** Opens storage for a command that runs without a node. */
import type { Config } from "../base/config/config-schema.ts";
import type { CaxtonError } from "../base/errors.ts";
import { createLogger } from "../base/log/log.ts";
import type { StorageOptions } from "../storage/index.ts";

export function offlineOptions(config: Config): StorageOptions {
  const log = createLogger({ ...config.log, level: "warn" });
  const onFailed = (err: CaxtonError): void => log.fatal({ err }, "storage failed");
  return { config, log, env: process.env, onFailed };
}
