/**
 * The current configuration, which a reload can change.
 *
 * Owns the configuration and the source of each value. A reload reads the same sources again and applies the changed
 * settings that are reloadable. If any setting is invalid, the reload changes nothing.
 */
import { isDeepStrictEqual } from "node:util";
import { settingText } from "../hidden-keys.ts";
import {
  type ConfigSource,
  type ConfigSources,
  readConfig,
  type LoadedConfig,
  valueAt,
} from "./config.ts";
import type { Config } from "./config-schema.ts";
import { deepFreeze } from "./schema.ts";

export interface SettingInForce {
  readonly key: string;
  /** The value as JSON, without the keys in URLs. */
  readonly value: string;
  readonly source: ConfigSource;
  readonly reloadable: boolean;
}

/** A setting that has changed, with its old and new values as JSON. */
export interface SettingChange {
  readonly key: string;
  readonly before: string;
  readonly after: string;
}

export interface ReloadReport {
  readonly applied: readonly SettingChange[];
  /** Settings that changed in their sources, but keep their old values until the next start. */
  readonly needsRestart: readonly SettingChange[];
}

export class LiveConfig {
  readonly #sources: ConfigSources;
  readonly #listeners: ((config: Config) => void)[] = [];
  readonly #reloadListeners: (() => void)[] = [];
  #loaded: LoadedConfig;

  /** Loads the configuration. Throws the same errors as `loadConfig`. */
  constructor(sources: ConfigSources) {
    this.#sources = sources;
    this.#loaded = readConfig(sources);
  }

  get current(): Config {
    return this.#loaded.config;
  }

  /** Settings that a source has under a deprecated name. */
  get renamed(): LoadedConfig["renamed"] {
    return this.#loaded.renamed;
  }

  /** Registers a function that is called after each reload that changed something. */
  onChange(listener: (config: Config) => void): void {
    this.#listeners.push(listener);
  }

  /** Registers a function that is called after each reload, for files that are not part of the configuration. */
  onReload(listener: () => void): void {
    this.#reloadListeners.push(listener);
  }

  settings(): SettingInForce[] {
    const { config, settings, origins } = this.#loaded;
    return settings.map(({ path, isReloadable }) => ({
      key: path,
      value: settingText(valueAt(config, path), path),
      source: origins.get(path) ?? "default",
      reloadable: isReloadable,
    }));
  }

  /** Reads the sources again. Throws the same errors as `loadConfig`, and then changes nothing. */
  reload(): ReloadReport {
    const next = readConfig(this.#sources);
    const applied: SettingChange[] = [];
    const needsRestart: SettingChange[] = [];
    const config = structuredClone(this.current);
    const origins = new Map(this.#loaded.origins);
    for (const { path, isReloadable } of next.settings) {
      const [before, after] = [valueAt(this.current, path), valueAt(next.config, path)];
      const change = {
        key: path,
        before: settingText(before, path),
        after: settingText(after, path),
      };
      if (isReloadable) {
        put(config, path, after);
        origins.set(path, next.origins.get(path) ?? "default");
      }
      if (!isDeepStrictEqual(before, after)) (isReloadable ? applied : needsRestart).push(change);
    }
    this.#loaded = { ...next, config: deepFreeze(config), origins };
    if (applied.length > 0) for (const listener of this.#listeners) listener(config);
    for (const listener of this.#reloadListeners) listener();
    return { applied, needsRestart };
  }
}

function put(config: Config, path: string, value: unknown): void {
  const parts = path.split(".");
  const last = parts.pop()!;
  (valueAt(config, parts.join(".")) as Record<string, unknown>)[last] = value;
}
