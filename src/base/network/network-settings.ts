import { readFileSync } from "node:fs";
import type { EgressConfig } from "../config/config-egress.ts";
import { invalidConfig, unreadableFile } from "../errors.ts";

/** How the node connects to servers outside, with the contents of the files that the configuration names. */
export interface NetworkSettings extends Pick<EgressConfig, "proxy" | "noProxy"> {
  /** Certificate authorities that are trusted besides the usual ones. */
  readonly ca: string | undefined;
  /** `user:password`. */
  readonly proxyLogin: string | undefined;
}

/** Throws INVALID_CONFIG if a file can't be read. */
export function readNetworkSettings(config: EgressConfig): NetworkSettings {
  const read = (setting: "caFile" | "proxyLoginFile"): string | undefined => {
    const file = config[setting];
    try {
      return file === undefined ? undefined : readFileSync(file, "utf8");
    } catch (error) {
      throw invalidConfig(unreadableFile(`egress.${setting}`, error));
    }
  };
  const { proxy, noProxy } = config;
  return { proxy, noProxy, ca: read("caFile"), proxyLogin: read("proxyLoginFile")?.trimEnd() };
}
