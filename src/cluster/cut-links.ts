/**
 * Keeps the storage usable while two nodes can't reach each other.
 *
 * Their NATS servers can't either, so one can't use the streams that the other one leads, and both keep starting elections. A
 * node that reaches all others moves the leaders of these streams to its own server.
 */
import { ensureError } from "../base/errors.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import type { NodeReport } from "./membership/members.ts";

/** Time for which a cut must last. Shorter ones appear whenever a node starts or stands still. */
const LASTING_MS = 700;
const REPEAT_MS = 1000;

/** Returns the living nodes that a node does not hear, or that don't hear it. */
export function cutFrom(node: NodeReport, alive: readonly NodeReport[]): string[] {
  const isDeaf = (one: NodeReport, to: NodeReport): boolean => one.hears?.includes(to.id) === false;
  const others = alive.filter(({ id }) => id !== node.id);
  return others.filter((other) => isDeaf(node, other) || isDeaf(other, node)).map(({ id }) => id);
}

export class CutLinks {
  readonly #options: ClusterOptions;
  /** Undefined while all links work. */
  #dueMs: number | undefined;
  #isLogged = false;

  constructor(options: ClusterOptions) {
    this.#options = options;
  }

  /** Whether the last check has found a cut. */
  get isCut(): boolean {
    return this.#dueMs !== undefined;
  }

  /** Called several times a second after a report has changed, and while a link is cut. */
  check(alive: readonly NodeReport[], nowMs: number): void {
    const { config, log, moveLeaders } = this.#options;
    const ends = alive.filter((node) => cutFrom(node, alive).length > 0);
    if (ends.length === 0) {
      if (this.#isLogged) log.info({}, "found all links between nodes working");
      this.#dueMs = undefined;
      this.#isLogged = false;
      return;
    }
    if (nowMs < (this.#dueMs ??= nowMs + LASTING_MS)) return;
    this.#dueMs = nowMs + REPEAT_MS;
    if (!this.#isLogged)
      log.warn({ nodes: ends.map(({ id }) => id) }, "found a cut link between nodes");
    this.#isLogged = true;
    const bridge = alive.find((node) => !ends.includes(node));
    if (bridge?.id !== config.node.id || bridge.server === undefined) return;
    const from = ends.flatMap(({ server }) => (server === bridge.server ? [] : (server ?? [])));
    moveLeaders?.(from, bridge.server).catch((error: unknown) => {
      log.warn({ err: ensureError(error) }, "could not move the leaders of streams");
    });
  }
}
