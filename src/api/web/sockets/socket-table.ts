/**
 * The sockets that this node holds.
 *
 * Owns their limits, their one timer, and their entries among the open calls and the watched streams. A socket is in the table from
 * before its actor hears of it, and until its end has been reported. So a socket of this process that is not here is closed.
 */
import { namespaceOf } from "../../../actors/message/index.ts";
import { SOCKET_LIMITS } from "../../../actors/agent/index.ts";
import { Counts } from "../../../base/collections/counts.ts";
import { CaxtonError } from "../../../base/errors.ts";
import { hasAgentsOutside, isOverShare } from "../../../base/reserved-share.ts";
import type { ApiContext } from "../../request.ts";
import { HeldSocket, type Release, type SocketFacts } from "./held-socket.ts";
import type { CloseSender } from "./socket-events.ts";

const TICK_MS_MAX = 1000;
const RETRY_AFTER_MS = 5000;

export class SocketTable {
  readonly #api: ApiContext;
  readonly #closes: CloseSender;
  readonly #byId = new Map<string, HeldSocket>();
  /** Functions that end the watch of a socket's rights. */
  readonly #watches = new Map<HeldSocket, () => void>();
  readonly #byRoute = new Counts();
  readonly #byNamespace = new Counts();
  #isTicking = false;
  #lastNumber = 0;

  constructor(api: ApiContext, closes: CloseSender) {
    this.#api = api;
    this.#closes = closes;
    api.metrics.sockets.count = () => {
      const connected = this.all.filter(({ isConnected }) => isConnected).length;
      return { connected, waiting: this.#byId.size - connected };
    };
  }

  get all(): HeldSocket[] {
    return [...this.#byId.values()];
  }

  find(id: string): HeldSocket | undefined {
    return this.#byId.get(id);
  }

  /** Adds a socket. It replaces an earlier one with its id, and keeps its holder and its `isClosing`. Throws OVERLOADED at a limit. */
  add(given: Omit<SocketFacts, "holder">): HeldSocket {
    const { kernel, pipeline, openCalls } = this.#api;
    const earlier = this.#byId.get(given.id);
    if (earlier === undefined) this.#checkLimits(given);
    earlier?.drop();
    const holder = earlier?.facts.holder ?? `${kernel.outputs.holder}.${++this.#lastNumber}`;
    const socket = new HeldSocket(this.#api, { ...given, holder }, this.#release);
    socket.isClosing = earlier?.isClosing === true;
    this.#byId.set(given.id, socket);
    this.#count(given, 1);
    openCalls.add(socket);
    const { access, call } = given;
    this.#watches.set(
      socket,
      pipeline.watch(access, call, (error) => socket.refused(error)),
    );
    this.#tickLater();
    return socket;
  }

  #checkLimits(facts: Pick<SocketFacts, "agent" | "route">): void {
    const { socketsMax } = this.#api.config.current.api;
    const { max } = facts.route.sockets ?? SOCKET_LIMITS;
    const refuse = (text: string): never => {
      throw new CaxtonError("OVERLOADED", text, { retryAfterMs: RETRY_AFTER_MS });
    };
    if (this.#byId.size >= socketsMax)
      refuse(`The node has ${socketsMax} WebSockets (api.socketsMax).`);
    if (this.#byRoute.of(routeNameOf(facts)) >= max)
      refuse(`This route has ${max} WebSockets on the node (sockets.max).`);
    const own = namespaceOf(facts.agent);
    const isOver = isOverShare(this.#byId.size, this.#byNamespace.of(own), socketsMax);
    if (isOver && hasAgentsOutside(this.#api.kernel.agents.manifests(), [own]))
      refuse(
        `The node has ${this.#byId.size} WebSockets. The rest of api.socketsMax is left to other namespaces.`,
      );
  }

  #count(facts: Pick<SocketFacts, "agent" | "route">, change: number): void {
    this.#byRoute.add(routeNameOf(facts), change);
    this.#byNamespace.add(namespaceOf(facts.agent), change);
  }

  readonly #release: Release = (socket, close) => {
    const { facts } = socket;
    if (this.#byId.get(facts.id) !== socket) return;
    this.#byId.delete(facts.id);
    this.#count(facts, -1);
    this.#watches.get(socket)?.();
    this.#watches.delete(socket);
    if (close !== undefined) void this.#closes.send(facts, "close", close);
    this.#api.openCalls.remove(socket);
  };

  #tickLater(): void {
    if (this.#isTicking || this.#byId.size === 0) return;
    this.#isTicking = true;
    const { socketPingMs } = this.#api.config.current.api;
    const tick = (): void => {
      this.#isTicking = false;
      const nowMs = performance.now();
      for (const socket of this.#byId.values()) socket.tick(nowMs, socketPingMs);
      this.#tickLater();
    };
    setTimeout(tick, Math.min(socketPingMs, TICK_MS_MAX)).unref();
  }
}

function routeNameOf({ agent, route }: Pick<SocketFacts, "agent" | "route">): string {
  return `${agent} ${route.path}`;
}
