/**
 * The task programs of a test. Like real ones, they keep their attempts through a restart of the node.
 *
 * Owns a port that leads to the present server, whose own port changes with each restart.
 */
import { once } from "node:events";
import { type AddressInfo, createConnection, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { type CaxtonClient, connect, type TaskHandler } from "../../client-ts/index.ts";

export interface ServerPort {
  readonly grpcPort: number;
  /** Aborts at the moment of a crash. */
  readonly ended: AbortSignal;
}

const SLOTS = 1000;

export class TestPrograms {
  /** In the form `namespace/name`. */
  readonly queues: string[] = [];
  readonly #client: Promise<CaxtonClient>;
  readonly #listener = createServer({ noDelay: true }, (socket) => this.#forward(socket));
  readonly #server: () => ServerPort;

  constructor(server: () => ServerPort) {
    this.#server = server;
    this.#client = once(this.#listener.listen(0, "127.0.0.1"), "listening").then(() =>
      connect({ endpoint: `127.0.0.1:${(this.#listener.address() as AddressInfo).port}` }),
    );
  }

  async serve(queue: string, handler: TaskHandler): Promise<void> {
    const name = queue.includes("/") ? queue : `default/${queue}`;
    const options = { slots: SLOTS, onWarning: () => undefined };
    await (await this.#client).serve(name, handler, options).ready;
    this.queues.push(name);
  }

  async stop(): Promise<void> {
    (await this.#client).close();
    this.#listener.close();
  }

  #forward(socket: Socket): void {
    const { grpcPort: port, ended: signal } = this.#server();
    const upstream = createConnection({ host: "127.0.0.1", port, noDelay: true, signal });
    pipeline(socket, upstream, () => socket.destroy());
    pipeline(upstream, socket, () => upstream.destroy());
  }
}
