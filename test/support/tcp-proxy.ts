/** A TCP proxy that can drop the answers of the server, and behave like a network with faults. */
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export interface NetworkFault {
  /** Directions in which data is held back until the fault ends, as if the network lost all packets. */
  readonly held?: readonly Direction[];
  /** Time by which data is late, in both directions. */
  readonly delayMs?: number;
  /** Speed of each direction of a connection. */
  readonly bytesPerSecond?: number;
  /** Closes all connections, and refuses new ones. */
  readonly isCut?: boolean;
}

type Direction = "requests" | "answers";

export class TcpProxy {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isSwallowing = false;
  #lastAnswer: string | undefined;
  #fault: NetworkFault = {};
  #healed = Promise.withResolvers<undefined>();
  /** Number of times that a fault has held back data or closed a connection. */
  affected = 0;
  /** Bytes that have arrived, in both directions. */
  passedBytes = 0;
  /** The most bytes that were on their way at once, in one direction of a connection. */
  inFlightBytesMax = 0;
  /** The answers that were dropped since the last `cut`, as Latin-1. */
  swallowed = "";

  private constructor(server: Server) {
    this.#server = server;
  }

  static async start(toPort: number): Promise<TcpProxy> {
    const server = createServer();
    const proxy = new TcpProxy(server);
    server.on("connection", (client) => proxy.#join(client, connect(toPort, "127.0.0.1")));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    return proxy;
  }

  get url(): string {
    const address = this.#server.address();
    if (address === null || typeof address === "string") throw new Error("the proxy is closed");
    return `127.0.0.1:${address.port}`;
  }

  /** Drops the answers of the server from now on, or after the answer that contains `after`. */
  swallowAnswers(after?: string): void {
    this.#isSwallowing = after === undefined;
    this.#lastAnswer = after;
  }

  /** Closes all connections. The proxy drops no answers on new connections. */
  cut(): void {
    [this.#isSwallowing, this.swallowed] = [false, ""];
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Starts a fault, which lasts until `heal` is called. */
  disturb(fault: NetworkFault): void {
    this.#fault = fault;
    if (fault.isCut !== true) return;
    this.affected += this.#sockets.size;
    this.cut();
  }

  /** Ends the fault. Data that was held back arrives now. */
  heal(): void {
    this.#fault = {};
    this.#healed.resolve(undefined);
    this.#healed = Promise.withResolvers();
  }

  async close(): Promise<void> {
    this.heal();
    this.cut();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #join(client: Socket, server: Socket): void {
    for (const [socket, other] of [
      [client, server],
      [server, client],
    ] as const) {
      this.#sockets.add(socket);
      socket.on("error", () => socket.destroy());
      socket.on("close", () => {
        this.#sockets.delete(socket);
        other.destroy();
      });
    }
    if (this.#fault.isCut === true) {
      this.affected++;
      client.destroy();
      return;
    }
    this.#forward("requests", client, server);
    this.#forward("answers", server, client);
  }

  /** Passes data on. Each piece waits for the one before, so that a fault does not change the order. */
  #forward(direction: Direction, from: Socket, to: Socket): void {
    let last = Promise.resolve();
    let [passedMs, inFlightBytes] = [0, 0];
    from.on("data", (bytes) => {
      this.passedBytes += bytes.length;
      if (direction === "answers") {
        if (this.#isSwallowing) {
          this.swallowed += bytes.toString("latin1");
          return;
        }
        const isLast = this.#lastAnswer !== undefined && bytes.includes(this.#lastAnswer);
        if (isLast) this.swallowAnswers();
      }
      const { delayMs = 0, bytesPerSecond = Infinity } = this.#fault;
      passedMs = Math.max(passedMs, performance.now()) + (1000 * bytes.length) / bytesPerSecond;
      const dueMs = passedMs + delayMs;
      if (delayMs > 0) this.affected++;
      inFlightBytes += bytes.length;
      this.inFlightBytesMax = Math.max(this.inFlightBytesMax, inFlightBytes);
      last = last.then(async () => {
        await this.#passage(direction, dueMs);
        inFlightBytes -= bytes.length;
        if (!to.destroyed) to.write(bytes);
      });
    });
  }

  /** Resolves when a piece of data can go on. */
  async #passage(direction: Direction, dueMs: number): Promise<void> {
    const leftMs = dueMs - performance.now();
    if (leftMs > 0) await sleep(leftMs);
    while (this.#fault.held?.includes(direction) === true) {
      this.affected++;
      await this.#healed.promise;
    }
  }
}
