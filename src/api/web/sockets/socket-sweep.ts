/**
 * Compares the sockets that actors list with those that nodes hold, every few seconds, and mends each difference. So a lost node, a
 * refused close or a rollback of an actor's state leaves no socket open for ever.
 *
 * - A partition's owner closes the sockets of processes that are gone, when their time to resume is over.
 * - A process closes its own sockets that it no longer holds, and drops the connections that their actors no longer list.
 */
import { isDeepStrictEqual } from "node:util";
import { agentOf, partitionOfReceiver } from "../../../actors/message/index.ts";
import type { ListedSocket } from "../../../actors/contract/index.ts";
import { SOCKET_LIMITS } from "../../../actors/agent/index.ts";
import { maxOf } from "../../../base/collections/long-lists.ts";
import { CaxtonError } from "../../../base/errors.ts";
import type { ApiContext } from "../../request.ts";
import { routeIfAny } from "../find-route.ts";
import { type HeldSocket, LOST } from "./held-socket.ts";
import type { CloseSender } from "./socket-events.ts";
import type { SocketTable } from "./socket-table.ts";
import { CLOSE_RESTART } from "./wire.ts";

const SWEEP_MS_MAX = 5000;
/** Time for which a living process of a cluster may be silent: twice the time between its requests for outputs. */
const SILENT_MS_MAX = 10_000;

export class SocketSweep {
  readonly #api: ApiContext;
  readonly #table: SocketTable;
  readonly #closes: CloseSender;
  #owned: ReadonlySet<number> = new Set();
  /** The newest durable event for each socket that the last sweep of a partition has found, by holder and generation. */
  readonly #sent = new Map<number, ReadonlyMap<string, "close" | "forget" | undefined>>();

  constructor(api: ApiContext, table: SocketTable, closes: CloseSender) {
    this.#api = api;
    this.#table = table;
    this.#closes = closes;
  }

  /** Returns the function that stops the sweeps. */
  start(): () => void {
    const { kernel, config } = this.#api;
    const intervalMs = Math.min(SWEEP_MS_MAX, config.current.api.socketPingMs);
    const end = kernel.tasks.every("checking sockets", intervalMs, () => this.#check());
    const unwatch = kernel.messages.watchPartitions((open) => (this.#owned = open));
    return () => {
      void end();
      unwatch();
    };
  }

  #check(): void {
    const { count } = this.#api.config.current.partitions;
    for (const socket of this.#table.all) this.#checkRoute(socket);
    const held = Map.groupBy(this.#table.all, ({ facts }) =>
      partitionOfReceiver(facts.actor, count),
    );
    for (const partition of new Set([...this.#owned, ...held.keys(), ...this.#sent.keys()])) {
      // Does not wait, so that a partition without an owner does not delay the others.
      const sweep = (): Promise<void> => this.#sweep(partition, held.get(partition) ?? []);
      void this.#api.kernel.tasks.run(`checking the sockets of partition ${partition}`, sweep);
    }
  }

  /** Makes a client pass the checks of its route again if a deployment has changed them. */
  #checkRoute(socket: HeldSocket): void {
    const { agent, url, route } = socket.facts;
    const routes = this.#api.kernel.agents.manifestOf(agent)?.http ?? [];
    // The same object means the same manifest, which spares most sweeps the matching.
    if (routes.includes(route)) return;
    const now = routeIfAny(this.#api, url, "GET", true);
    if (now === undefined) {
      socket.refused(new CaxtonError("UNKNOWN_PATH", "The agent or its route was removed."));
    } else if (!isDeepStrictEqual(now, route)) {
      socket.disconnect(
        "replaced",
        { code: CLOSE_RESTART, reason: "The route has changed." },
        true,
      );
    }
  }

  async #sweep(partition: number, held: readonly HeldSocket[]): Promise<void> {
    const { actors, outputs } = this.#api.kernel;
    // Shows the owner that this process lives, also if all its sockets wait for their clients.
    if (held.length > 0) await outputs.position(held[0]!.facts.actor);
    // Spares servers without sockets the storage's confirmation. A node that has lost the partition must close nothing without it.
    else if ((await actors.sockets(partition, "", true)).length === 0) {
      this.#sent.delete(partition);
      return;
    }
    // The list has all that were connected before the question.
    const connected = held.filter(({ isConnected }) => isConnected);
    const own = `${outputs.holder}.`;
    const listed = await actors.sockets(partition, this.#owned.has(partition) ? "" : own);
    // A stopping node has released its sockets, so they would look like orphans. Their clients may still resume them.
    if (this.#api.openCalls.isDraining) return;
    const holders = new Set(listed.map(({ holder }) => holder));
    for (const socket of connected) {
      if (holders.has(socket.facts.holder)) socket.isListed = true;
      else if (socket.isListed) socket.drop();
    }
    const orphans = listed.filter((each) =>
      each.holder.startsWith(own)
        ? this.#table.find(each.id)?.facts.holder !== each.holder
        : this.#isHolderGone(partition, each),
    );
    await this.#close(partition, orphans);
  }

  #isHolderGone(partition: number, { actor, holder }: ListedSocket): boolean {
    const { kernel, cluster } = this.#api;
    const routes = kernel.agents.manifestOf(agentOf(actor))?.http ?? [];
    const times = routes.map((route) =>
      route.websocket ? (route.sockets ?? SOCKET_LIMITS).resumeMs : 0,
    );
    const withinMs = maxOf(times, 0) + (cluster === undefined ? 0 : SILENT_MS_MAX);
    return kernel.outputs.holders(partition, withinMs)?.has(holder.split(".")[0]!) === false;
  }

  /**
   * Sends `close` once, and `forget` if the socket is still listed after that. A mailbox keeps their order. Begins again after a
   * change of the agent's version, because a rollback may have undone both.
   */
  async #close(partition: number, orphans: readonly ListedSocket[]): Promise<void> {
    const before = this.#sent.get(partition);
    const sending = orphans.map(async (socket) => {
      const generation = this.#api.kernel.agents.generationOf(agentOf(socket.actor));
      const key = `${socket.holder} ${generation}`;
      const last = before?.get(key);
      const next = last === undefined ? "close" : "forget";
      const isSent = last !== "forget" && (await this.#closes.send(socket, next, LOST));
      return [key, isSent ? next : last] as const;
    });
    if (orphans.length === 0) this.#sent.delete(partition);
    else this.#sent.set(partition, new Map(await Promise.all(sending)));
  }
}
