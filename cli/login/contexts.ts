/**
 * The user's file of contexts. A context names a server, and how to log in there.
 *
 * 1. The file has tokens, so only its owner can read it.
 * 2. It is replaced in one step, so readers need no lock.
 * 3. Changes hold a lock. A refresh token may be valid only once, so two commands must not use the same one.
 */
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Login } from "../../src/base/oidc-client.ts";
import { ensureError } from "../../src/base/errors.ts";
import { UsageError } from "../usage-error.ts";

/** Age at which a lock is taken over. Its holder makes two requests, each with a shorter timeout. */
const LOCK_AGE_MS_MAX = 60_000;
const LOCK_POLL_MS = 25;

/** The settings of a context that are also options of each command. */
export const SETTINGS = [
  "endpoint",
  "caFile",
  "tlsName",
  "tokenFile",
  "certFile",
  "keyFile",
] as const;

export type Settings = { readonly [Name in (typeof SETTINGS)[number]]?: string | undefined };

export interface Context extends Settings {
  readonly endpoint: string;
  readonly login?: Login | undefined;
}

export interface Contexts {
  current?: string | undefined;
  readonly all: Map<string, Context>;
}

function contextsFile(): string {
  const { CAXTON_CONTEXTS_FILE: named = "", XDG_CONFIG_HOME: folder = "" } = process.env;
  if (named !== "") return named;
  return join(isAbsolute(folder) ? folder : join(home(), ".config"), "caxton", "contexts.json");
}

/** A container may run as a user without a home. */
function home(): string {
  try {
    return homedir();
  } catch {
    return "/";
  }
}

export function readContexts(): Contexts {
  const file = contextsFile();
  if (!existsSync(file)) return { all: new Map() };
  try {
    const stored = JSON.parse(readFileSync(file, "utf8")) as { current?: string; contexts: object };
    const all = new Map<string, Context>(Object.entries(stored.contexts));
    if ([...all.values()].every(isContext)) return { current: stored.current, all };
    throw new TypeError("not a context");
  } catch (error) {
    // The messages of the parser quote the text, which has tokens.
    const reason = (error as NodeJS.ErrnoException).code ?? "its content is damaged";
    throw new UsageError(
      `Can't read ${file}: ${reason}.`,
      "Mend the file, or delete it and log in again.",
    );
  }
}

function isContext(context: Context): boolean {
  const { endpoint, login } = context;
  const texts = [endpoint, ...SETTINGS.map((name) => context[name] ?? "")];
  if (login !== undefined) texts.push(login.token, login.provider.url, login.provider.clientId);
  return texts.every((text) => typeof text === "string");
}

/** Throws if there is no context with the name. */
export function contextNamed({ all }: Contexts, name: string): Context {
  const context = all.get(name);
  if (context !== undefined) return context;
  const hint =
    "'caxton context list' shows the contexts. 'caxton login' and 'caxton context set' make one.";
  throw new UsageError(`There is no context "${name}".`, hint);
}

/** Returns true if each of the given nodes is a node of the context. */
export function isServerOf({ endpoint }: Context, given: string): boolean {
  const nodesOf = (list: string): string[] =>
    list.split(",").map((each) => each.trim().toLowerCase().replace(/\/$/, ""));
  return nodesOf(given).every((node) => nodesOf(endpoint).includes(node));
}

/** Lets `change` edit the contexts, and stores them unless it fails. */
export async function changeContexts<T>(
  change: (contexts: Contexts) => T | Promise<T>,
): Promise<T> {
  const file = contextsFile();
  const lock = `${file}.lock`;
  while (!writing(file, () => tryLock(lock))) await delay(LOCK_POLL_MS);
  try {
    const contexts = readContexts();
    const result = await change(contexts);
    const stored = { current: contexts.current, contexts: Object.fromEntries(contexts.all) };
    writing(file, () => {
      const next = `${file}.new`;
      rmSync(next, { force: true });
      writeFileSync(next, `${JSON.stringify(stored, undefined, 2)}\n`, {
        mode: 0o600,
        flush: true,
      });
      renameSync(next, file);
    });
    return result;
  } finally {
    rmSync(lock, { force: true });
  }
}

function writing<T>(file: string, write: () => T): T {
  try {
    return write();
  } catch (error) {
    const hint = "Make its folder writable, or name another file in CAXTON_CONTEXTS_FILE.";
    throw new UsageError(`Can't write ${file}: ${ensureError(error).message}`, hint);
  }
}

function tryLock(lock: string): boolean {
  mkdirSync(dirname(lock), { recursive: true, mode: 0o700 });
  try {
    writeFileSync(lock, String(process.pid), { flag: "wx" });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    if (isAbandoned(lock)) rmSync(lock, { force: true });
    return false;
  }
}

function isAbandoned(lock: string): boolean {
  try {
    if (Math.abs(Date.now() - statSync(lock).mtimeMs) > LOCK_AGE_MS_MAX) return true;
    const pid = Number(readFileSync(lock, "utf8"));
    if (pid > 0) process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}
