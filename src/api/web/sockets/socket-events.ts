/** Makes the messages that tell an actor of its sockets, and sends those that close them. */
import type { ListedSocket, SendInput } from "../../../actors/contract/index.ts";
import {
  SOCKET_CODE_HEADER,
  SOCKET_EVENT_HEADER,
  SOCKET_HEADER,
  SOCKET_HOLDER_HEADER,
  SOCKET_REASON_HEADER,
  type SocketEvent,
} from "../../../actors/message/index.ts";
import { Queue } from "../../../base/collections/queue.ts";
import type { ApiContext } from "../../request.ts";
import type { Close } from "./wire.ts";

/** Closes in flight. Thousands of connections can end at one moment, and requests must not wait behind them. */
const CLOSING_MAX = 32;

export function eventHeaders(
  { id, holder }: ListedSocket,
  event: SocketEvent,
): Record<string, string> {
  return { [SOCKET_HEADER]: id, [SOCKET_EVENT_HEADER]: event, [SOCKET_HOLDER_HEADER]: holder };
}

export class CloseSender {
  readonly #api: ApiContext;
  readonly #waiting = new Queue<{ readonly input: SendInput; done(isSent: boolean): void }>();
  #running = 0;

  constructor(api: ApiContext) {
    this.#api = api;
  }

  /** Resolves with true when the event is durable, and with false if it is refused. The sweep repeats it then. */
  send(socket: ListedSocket, event: "close" | "forget", { code, reason }: Close): Promise<boolean> {
    const headers = {
      ...eventHeaders(socket, event),
      [SOCKET_CODE_HEADER]: String(code),
      [SOCKET_REASON_HEADER]: reason,
    };
    const input = { receiver: socket.actor, content: new Uint8Array(), headers };
    const { promise, resolve: done } = Promise.withResolvers<boolean>();
    this.#waiting.push({ input, done });
    // A node that stops waits for its closes, as for open calls.
    if (this.#running < CLOSING_MAX)
      this.#api.openCalls.untilStopped(this.#run()).catch(() => undefined);
    return promise;
  }

  async #run(): Promise<void> {
    this.#running++;
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      next.done(
        await this.#api.kernel.messages.send(next.input).then(
          () => true,
          () => false,
        ),
      );
    }
    this.#running--;
  }
}
