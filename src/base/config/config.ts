/**
 * Loads the server's configuration. Values come from the file, from CAXTON_* variables and from --set options; later
 * sources override earlier ones. Validates the configuration, adds the defaults and freezes it. config-schema.ts lists
 * all settings.
 */
import { hostname } from "node:os";
import { relative, resolve, sep } from "node:path";
import type { z } from "zod";
import { pushAll } from "../collections/long-lists.ts";
import { cgroupConflicts, nodeHardLimits } from "./config-cgroup.ts";
import { clusterConflicts, compileCluster, countPeers } from "./config-cluster.ts";
import { SECRET_VARIABLE_PREFIX } from "./config-egress.ts";
import { compileNats, natsConflicts } from "./config-nats.ts";
import { type Config, configSchema, FUEL_BOUNDS } from "./config-schema.ts";
import { tlsConflicts } from "./config-tls.ts";
import { CaxtonError, type Finding, invalidConfig, unreadableFile } from "../errors.ts";
import { memoryLimits } from "./memory-shares.ts";
import { didYouMean, nearest } from "./nearest.ts";
import { type Deprecation, warnOnce } from "../deprecations.ts";
import { ENTRY_RESERVE_BYTES } from "./limit-bounds.ts";
import { messageLimits } from "./message-limits.ts";
import { withCurrentNames } from "./renamed-settings.ts";
import { checkWith, deepFreeze, parseMapping, type Setting, settingsOf } from "./schema.ts";
import { expandHome } from "./setting-types.ts";
import { coresAtStart } from "./usable-cores.ts";
import { hasUnclearPoint } from "../quantities/amounts.ts";
import { readText } from "../read-text.ts";

export interface ConfigSources {
  readonly file?: string | undefined;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** `key=value` pairs. They override all other sources. */
  readonly sets?: readonly string[] | undefined;
  readonly insecure?: boolean;
  /** Values by path that replace the usual defaults. */
  readonly defaults?: Readonly<Record<string, string>>;
}

export type ConfigSource = "default" | "file" | "environment" | "flag";

export interface LoadedConfig {
  readonly config: Config;
  /** All settings that a configuration can have. */
  readonly settings: readonly Setting[];
  /** Source of each setting, by path. A setting that is missing here has its default value. */
  readonly origins: ReadonlyMap<string, ConfigSource>;
  /** Settings that a source has under a deprecated name. */
  readonly renamed: readonly Deprecation[];
}

/** Loads the configuration for a command, and warns of deprecated names. Throws INVALID_CONFIG with all findings, or INSECURE_BIND. */
export function loadConfig(sources: ConfigSources): Config {
  const { config, renamed } = readConfig(sources);
  for (const setting of renamed) warnOnce(setting);
  return config;
}

/** Loads the configuration like `loadConfig`, but does not warn, and returns the source of each value. */
export function readConfig(given: ConfigSources): LoadedConfig {
  const raw = given.file === undefined ? {} : readConfigFile(given.file);
  // The keys in the items of a list are set with their list.
  const settings = settingsOf(configSchema).filter(({ path }) => !path.includes("[]"));
  const { sources: named, used: renamed } = withCurrentNames(raw, given, variableName);
  const sources = { ...named, env: withoutUnset(named.env ?? {}, settings) };
  const origins = originsOf(settings, raw, sources);
  const defaults = Object.entries(given.defaults ?? {})
    .filter(([path]) => !origins.has(path))
    .map((pair) => pair.join("="));
  const findings = [
    ...applySets(raw, defaults, settings),
    ...applyVariables(raw, sources.env, settings),
    ...applySets(raw, sources.sets ?? [], settings),
  ];
  if (sources.insecure === true) raw["insecure"] = true;
  return { config: compileConfig(raw, findings, settings), settings, origins, renamed };
}

/**
 * Leaves out empty variables, which container tools pass if a variable has no value. Keeps those of texts and lists: an empty
 * text can override the file, and an empty path or list must not turn off TLS, tokens or logins.
 */
function withoutUnset(
  env: NonNullable<ConfigSources["env"]>,
  settings: readonly Setting[],
): NonNullable<ConfigSources["env"]> {
  const texts = settings.filter(
    ({ type, choices }) => type === "list" || (type === "string" && choices.length === 0),
  );
  const names = new Set(texts.map(({ path }) => variableName(path)));
  const given = Object.entries(env).filter(([name, text]) => text !== "" || names.has(name));
  return Object.fromEntries(given);
}

/**
 * Returns the source of each setting. `file` is the content of the configuration file, before the values of other
 * sources are added.
 */
function originsOf(
  settings: readonly Setting[],
  file: Record<string, unknown>,
  { env = {}, sets = [], insecure }: ConfigSources,
): ReadonlyMap<string, ConfigSource> {
  const origins = new Map<string, ConfigSource>();
  for (const { path } of settings) {
    if (valueAt(file, path) !== undefined) origins.set(path, "file");
    const names = [variableName(path), COMMON_VARIABLES[path] ?? ""];
    if (names.some((name) => env[name] !== undefined)) origins.set(path, "environment");
  }
  for (const pair of sets) origins.set(pair.split("=")[0]!, "flag");
  if (insecure === true) origins.set("insecure", "flag");
  return origins;
}

/** Returns the value of a setting. Undefined if the setting has no value. */
export function valueAt(config: unknown, path: string): unknown {
  return path
    .split(".")
    .reduce<unknown>((here, part) => (here as Record<string, unknown> | undefined)?.[part], config);
}

/**
 * Standard environment variables that set a setting of the node. Other programs use these variables too. The CAXTON_*
 * variable of the same setting overrides them.
 */
const COMMON_VARIABLES: Readonly<Record<string, string>> = {
  "tracing.endpoint": "OTEL_EXPORTER_OTLP_ENDPOINT",
};

/** CAXTON_* variables that are not settings. */
const OTHER_VARIABLES: ReadonlySet<string> = new Set([
  "CAXTON_CLUSTER_SECRET",
  "CAXTON_CA_FILE",
  "CAXTON_CERT_FILE",
  "CAXTON_CERTIFICATE_NAMES",
  "CAXTON_CONTEXT",
  "CAXTON_CONTEXTS_FILE",
  "CAXTON_ENCRYPTION_KEY",
  "CAXTON_ENDPOINT",
  "CAXTON_KEY_FILE",
  "CAXTON_NATS_PASSWORD",
  "CAXTON_NATS_SERVER",
  "CAXTON_NATS_TOKEN",
  "CAXTON_OPERATOR_TOKEN",
  "CAXTON_TLS_NAME",
  "CAXTON_TOKEN",
  "CAXTON_TOKEN_FILE",
]);

/** Returns the name of a setting's environment variable: `CAXTON_API_GRPC_PORT` for `api.grpc.port`. */
export function variableName(path: string): string {
  return `CAXTON_${path.replace(/[A-Z]/g, "_$&").replaceAll(".", "_").toUpperCase()}`;
}

const LOG_BYTES = 64 * 1024 * 1024;

function compileConfig(
  raw: Record<string, unknown>,
  earlier: readonly Finding[],
  settings: readonly Setting[],
): Config {
  const checked = checkWith(configSchema, raw);
  const findings = [...earlier, ...(checked.ok ? [] : checked.findings)];
  if (!checked.ok || findings.length > 0) throw invalidConfig(findings);
  const { value } = checked;
  const hard = nodeHardLimits(value.cgroup);
  const cores = Math.min(coresAtStart(), Math.ceil(hard.cores));
  const workers = value.workers.count ?? Math.min(cores, value.partitions.count);
  const { fuelPerMessageMax, interpretedFuelMax = fuelPerMessageMax } = value.limits;
  const memory = memoryLimits(value.limits, workers, value.partitions.count, hard.bytes);
  const config: Config = {
    ...value,
    node: { id: value.node.id ?? hostNodeId() },
    storage: compileStorage(value),
    cluster: compileCluster(value.cluster),
    workers: { ...value.workers, count: workers },
    limits: {
      ...value.limits,
      fuelPerMessageMax: fuelPerMessageMax ?? FUEL_BOUNDS.fuelPerMessageMax,
      interpretedFuelMax: interpretedFuelMax ?? FUEL_BOUNDS.interpretedFuelMax,
      ...messageLimits(value.limits, logBytesOf(value), memory.memoryBytesMax),
      ...memory,
    },
    snapshots: { ...value.snapshots, logBytesMax: value.snapshots.logBytesMax ?? logShare(value) },
    retention: {
      ...value.retention,
      logBytesMax: value.retention.logBytesMax ?? retainedShare(value),
    },
  };
  const given = new Set(settings.filter((each) => isGiven(raw, each)).map(({ path }) => path));
  const conflicts = [
    ...conflictsIn(config),
    ...tlsConflicts(config.api.tls),
    ...cgroupConflicts(config.cgroup, config.limits.memoryBytesMax),
    ...natsConflicts(config.storage.engine, config.storage.nats, given),
    ...clusterConflicts(config.cluster, config.storage, given),
  ];
  if (conflicts.length > 0) throw invalidConfig(conflicts);
  refuseInsecureBind(config);
  return deepFreeze(config);
}

function compileStorage({ storage, cluster }: z.output<typeof configSchema>): Config["storage"] {
  const nats = compileNats(storage.engine, storage.nats, countPeers(cluster.peers));
  return { ...storage, directory: resolve(expandHome(storage.directory)), nats };
}

/**
 * Returns true if a setting has a value other than its default. A default value that is written in the configuration
 * can't conflict with another setting.
 */
function isGiven(raw: unknown, { path, defaultText }: Setting): boolean {
  const value = valueAt(raw, path);
  if (value === undefined || value === "" || value === false) return false;
  return JSON.stringify(value) !== defaultText;
}

/**
 * Returns the default of snapshots.logBytesMax. It is low enough for checkpoints to be taken before the log is full.
 */
function logShare({ storage, partitions }: z.output<typeof configSchema>): number {
  return Math.min(LOG_BYTES, Math.floor(storage.sizeBytesMax / partitions.count / 4));
}

/** Returns the size of the embedded log, or of one log stream: in a cluster each partition has its own, and otherwise sixteen share one. */
function logBytesOf({ storage, partitions, cluster }: z.output<typeof configSchema>): number {
  if (storage.engine === "embedded") return storage.sizeBytesMax;
  const streams = compileCluster(cluster).enabled
    ? partitions.count
    : Math.ceil(partitions.count / 16);
  return storage.sizeBytesMax / streams;
}

const RETAINED_BYTES = 512 * 1024 * 1024;

function retainedShare({ storage }: z.output<typeof configSchema>): number {
  return Math.min(RETAINED_BYTES, Math.floor(storage.sizeBytesMax / 4));
}

const LISTENERS = ["grpc", "rest", "http"] as const;

function conflictsIn(config: Config): Finding[] {
  const findings: Finding[] = [];
  const { limits, workers, partitions, api, egress, storage } = config;
  if (limits.effectsBytesMax + ENTRY_RESERVE_BYTES > limits.frameBytesMax) {
    const space = String(ENTRY_RESERVE_BYTES);
    const message = `must be at least ${space} below limits.frameBytesMax (${String(limits.frameBytesMax)}), found ${String(limits.effectsBytesMax)}`;
    findings.push({ at: "limits.effectsBytesMax", message });
  }
  const bound = limits.sentBytesMax > limits.effectsBytesMax ? "sentBytesMax" : "effectsBytesMax";
  if (limits.messageBytesMax > limits[bound]) {
    const message = `must be at most limits.${bound} (${limits[bound]}), found ${limits.messageBytesMax}`;
    findings.push({ at: "limits.messageBytesMax", message });
  }
  if (workers.count > partitions.count) {
    const message = `must be at most partitions.count (${String(partitions.count)}), found ${String(workers.count)}`;
    findings.push({ at: "workers.count", message });
  }
  const { encryptionKeyFile } = egress;
  if (encryptionKeyFile !== undefined && isInside(encryptionKeyFile, storage.directory)) {
    const message = "must be outside storage.directory, whose copies would reveal all secrets";
    findings.push({ at: "egress.encryptionKeyFile", message });
  }
  const ports = new Map<number, string>();
  for (const name of LISTENERS) {
    const { port } = api[name];
    const other = ports.get(port);
    if (port === 0) continue;
    if (other === undefined) ports.set(port, name);
    else {
      const message = `is the same as api.${other}.port (${String(port)})`;
      findings.push({ at: `api.${name}.port`, message });
    }
  }
  return findings;
}

function isInside(file: string, directory: string): boolean {
  return relative(directory, file).split(sep)[0] !== "..";
}

/**
 * Throws INSECURE_BIND if other machines could reach a listener without TLS. Whether there is a token is checked when
 * the storage is open.
 */
function refuseInsecureBind(config: Config): void {
  const { tls } = config.api;
  if (config.insecure || tls.cert !== undefined || tls.proxy) return;
  const findings = reachableFromOutside(config);
  if (findings.length > 0) throw new CaxtonError("INSECURE_BIND", undefined, { findings });
}

/** Returns a finding for each listener that other machines can reach. */
export function reachableFromOutside({ api }: Pick<Config, "api">): Finding[] {
  const names = api.console.enabled ? ([...LISTENERS, "console"] as const) : LISTENERS;
  return names
    .filter((name) => !isLoopback(api[name].host))
    .map((name) => ({
      at: `api.${name}.host`,
      message: `${api[name].host} is reachable from other machines`,
    }));
}

/** Returns true if only programs on this machine can reach a listener on the host. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

function hostNodeId(): string {
  const name = hostname()
    .toLowerCase()
    .replace(/[^a-z0-9-]+/g, "-")
    .slice(0, 63);
  return name === "" ? "node" : name;
}

function readConfigFile(file: string): Record<string, unknown> {
  let text: string;
  try {
    text = readText(file);
  } catch (error) {
    throw invalidConfig(unreadableFile(file, error));
  }
  const parsed = parseMapping(text, configSchema);
  if (!parsed.ok)
    throw invalidConfig(parsed.findings.map((f) => ({ ...f, at: `${file} ${f.at}` })));
  return parsed.value;
}

/**
 * Applies the CAXTON_* variables to the configuration. Rejects an unknown variable if it looks like a mistyped setting.
 * Ignores other unknown variables, because orchestrators add variables of their own, such as CAXTON_SERVICE_HOST.
 */
function applyVariables(
  raw: Record<string, unknown>,
  env: Readonly<Record<string, string | undefined>>,
  settings: readonly Setting[],
): Finding[] {
  const byName = new Map(settings.map((setting) => [variableName(setting.path), setting]));
  const findings = settings.flatMap((setting) => {
    const text = env[COMMON_VARIABLES[setting.path] ?? ""];
    return text === undefined ? [] : assign(raw, setting, text);
  });
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith("CAXTON_") || OTHER_VARIABLES.has(name) || text === undefined) continue;
    const setting = byName.get(name);
    if (setting !== undefined) {
      pushAll(findings, assign(raw, setting, text));
      continue;
    }
    if (name.startsWith(SECRET_VARIABLE_PREFIX)) continue;
    const guess = nearest(name, byName.keys());
    if (guess !== undefined) {
      const hint = `Did you mean ${guess}?`;
      findings.push({ at: name, message: "unknown environment variable", hint });
    }
  }
  return findings;
}

function applySets(
  raw: Record<string, unknown>,
  sets: readonly string[],
  settings: readonly Setting[],
): Finding[] {
  const byPath = new Map(settings.map((setting) => [setting.path, setting]));
  return sets.flatMap((pair) => {
    const equals = pair.indexOf("=");
    if (equals < 1) return [{ at: `--set ${pair}`, message: "expected key=value" }];
    const path = pair.slice(0, equals);
    const setting = byPath.get(path);
    if (setting !== undefined) return assign(raw, setting, pair.slice(equals + 1));
    const hint =
      didYouMean(path, byPath.keys()) ?? "docs/reference/configuration.md lists all keys.";
    return [{ at: path, message: "unknown key", hint }];
  });
}

/**
 * Sets a setting to a value that is given as text. If the text does not fit the type of the setting, the schema reports
 * that later.
 */
function assign(raw: Record<string, unknown>, setting: Setting, text: string): Finding[] {
  const parts = setting.path.split(".");
  let here = raw;
  for (const part of parts.slice(0, -1)) {
    const inner = here[part] ?? {};
    // Does nothing if the file has a plain value in place of this section, because the schema reports that later.
    if (typeof inner !== "object") return [];
    here = (here[part] = inner) as Record<string, unknown>;
  }
  here[parts.at(-1)!] = typed(setting, text);
  return [];
}

function typed(setting: Setting, text: string): unknown {
  switch (setting.type) {
    case "integer":
    case "number":
      if (setting.type === "integer" && hasUnclearPoint(text)) return text;
      return /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : text;
    case "boolean":
      return text === "true" ? true : text === "false" ? false : text;
    case "list": {
      // Nests the list as a file would, so that the schema applies to its items.
      const keys = setting.path.split(".").map((key, depth) => `${" ".repeat(depth)}${key}:\n`);
      const items = text.replaceAll(/^/gm, " ".repeat(keys.length));
      const parsed = parseMapping(keys.join("") + items, configSchema);
      return (parsed.ok ? valueAt(parsed.value, setting.path) : undefined) ?? text;
    }
    default:
      return text;
  }
}
