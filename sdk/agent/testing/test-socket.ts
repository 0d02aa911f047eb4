/** A WebSocket for the tests of authors: the browser client, with promises in place of its callbacks. */
import { setMaxListeners } from "node:events";
import type { Content, TestSocket } from "caxton/test";
import { withTimeout } from "../../../src/base/with-timeout.ts";
import { type Close, connect } from "../../browser/caxton.ts";
import { contentOf } from "../../client-ts/index.ts";

const WAIT_MS = 30_000;
/** Close code with which a client gives up its connection, but not its socket. */
const RECONNECTING = 4499;

export interface SocketHost {
  /** Returns the node that runs now. `ended` is aborted when it crashes or stops. */
  node(): { readonly origin: string; readonly ended: AbortSignal };
  /** Aborted when no node will follow. */
  readonly stopped: AbortSignal;
  errorOf(code: string, text: string): Error;
}

/** Resolves when the actor has accepted the socket. */
export async function openSocket(
  host: SocketHost,
  path: string,
  token: string | undefined,
): Promise<TestSocket> {
  const opened = Promise.withResolvers<undefined>();
  const closed = Promise.withResolvers<Close>();
  const unread: Content[] = [];
  let arrived = Promise.withResolvers<undefined>();
  const room = connect(host.node().origin + path, {
    token,
    WebSocket: followingRestarts(host),
    onopen: () => opened.resolve(undefined),
    onclose: closed.resolve,
    onmessage: (data) => {
      unread.push(contentOf(Buffer.from(data)));
      arrived.resolve(undefined);
      arrived = Promise.withResolvers();
    },
  });
  host.stopped.addEventListener("abort", () => room.close());
  const wait = async (event: Promise<undefined>): Promise<void> => {
    const ended = await withTimeout(
      WAIT_MS,
      Promise.race([event.then(() => null), closed.promise]),
    );
    if (ended === null) return;
    if (ended === undefined)
      throw host.errorOf("ASK_TIMEOUT", `${path} sent nothing for ${WAIT_MS} ms.`);
    const [code = "UNAVAILABLE"] = /^[A-Z_]+(?=:)/.exec(ended.reason) ?? [];
    throw host.errorOf(code, `The socket is closed: ${ended.code} ${ended.reason}`);
  };
  await wait(opened.promise);
  return {
    get id() {
      return room.id ?? "";
    },
    closed: closed.promise,
    close: () => room.close(),
    async send(content) {
      if (!(await room.send(content))) throw host.errorOf("UNAVAILABLE", "The socket has ended.");
    },
    async next() {
      while (unread.length === 0) await wait(arrived.promise);
      return unread.shift()!;
    },
  };
}

/** Returns a class that connects to the node of the moment, whose port changes with each restart. */
function followingRestarts(host: SocketHost): typeof WebSocket {
  return class extends WebSocket {
    constructor(url: string | URL, protocols?: ConstructorParameters<typeof WebSocket>[1]) {
      const { origin, ended } = host.node();
      ended.throwIfAborted();
      const { pathname, search } = new URL(url);
      super(origin + pathname + search, protocols);
      setMaxListeners(0, ended, host.stopped);
      // A node that has crashed still runs for a moment. Its frames would speak of data that is lost.
      ended.addEventListener("abort", () => this.close(RECONNECTING));
    }
  };
}
