/**
 * The origin of an agent names the file that it was applied from, such as `github.com/acme/shop/agents/cart/agent.yaml`. The
 * server stores it, so `--prune` can tell the agents of a folder from all others, on any machine with the repository.
 */
import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { hostname } from "node:os";
import { join, relative } from "node:path";

/** Ends the origin of an agent whose namespace was given on the command line. No path ends like this. */
const OTHER_NAMESPACE = "/--namespace";

export class Origins {
  readonly #folder: string;
  readonly #prefix: string;
  readonly #namespace: string | undefined;

  /** `origin` replaces the folder's own name. */
  constructor(folder: string, origin: string | undefined, namespace: string | undefined) {
    this.#folder = folder;
    this.#prefix = `${(origin ?? originOfFolder(folder)).replace(/\/+$/, "")}/`;
    this.#namespace = namespace;
  }

  of(file: string): string {
    const end = this.#namespace === undefined ? "" : OTHER_NAMESPACE;
    return this.#prefix + relative(this.#folder, file) + end;
  }

  isForeign(origin: string): boolean {
    return origin !== "" && !origin.startsWith(this.#prefix);
  }

  /**
   * Returns the file in this folder that an agent was applied from; it may be gone. Undefined for agents from elsewhere, and
   * for copies that this folder has in another namespace.
   */
  fileOf({ origin, namespace }: { origin: string; namespace: string }): string | undefined {
    const isCopy = origin.endsWith(OTHER_NAMESPACE);
    const isInScope = this.#namespace === undefined ? !isCopy : namespace === this.#namespace;
    if (!isInScope || !origin.startsWith(this.#prefix)) return undefined;
    const end = isCopy ? -OTHER_NAMESPACE.length : undefined;
    return join(this.#folder, origin.slice(this.#prefix.length, end));
  }
}

/** Names a folder by its git repository and its path there. Without a repository, by this machine and the absolute path. */
function originOfFolder(folder: string): string {
  const git = (...args: string[]): string | undefined => {
    const { status, stdout } = spawnSync("git", args, { cwd: folder, encoding: "utf8" });
    return status === 0 ? stdout.trim() : undefined;
  };
  const remote = git("config", "--local", "--get", "remote.origin.url");
  const path = git("rev-parse", "--show-prefix");
  if (remote === undefined || path === undefined) return `${hostname()}:${realpathSync(folder)}`;
  return `${repositoryName(remote)}/${path}`;
}

/** Returns the same name for the SSH and the HTTPS address of a repository. Leaves out the login, which may be a token. */
function repositoryName(remote: string): string {
  const url = remote.includes("://") ? URL.parse(remote) : null;
  const name =
    url === null ? remote.replace(/^.*@/, "").replace(":", "/") : url.hostname + url.pathname;
  return name.replace(/(\.git)?\/*$/, "").toLowerCase();
}
