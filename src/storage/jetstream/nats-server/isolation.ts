/**
 * Finds out whether the network has cut this machine off from a majority of the cluster.
 *
 * A nats-server that is cut off begins a new election every few seconds. When it returns with these higher terms, all leaders
 * step down, and nothing can be stored until they are elected again. A server that was stopped meanwhile returns unnoticed.
 */
import { connect, isIP } from "node:net";
import { hostOf, portOf } from "../client/server-address.ts";

/** Shorter than the time after which a server begins an election, which is at least three seconds. */
const CONNECT_MS_MAX = 1000;
const NO_ROUTE: ReadonlySet<string | undefined> = new Set(["EHOSTUNREACH", "ENETUNREACH"]);

/**
 * `peers` has the addresses of all servers. A machine that refuses the connection is reachable. So is one whose name is not
 * resolved in time: a slow DNS server would otherwise stop the nats-servers of all nodes at once.
 */
export async function isIsolated(peers: readonly string[]): Promise<boolean> {
  const unreachable = (await Promise.all(peers.map(isUnreachable))).filter(Boolean);
  return unreachable.length * 2 >= peers.length;
}

function isUnreachable(peer: string): Promise<boolean> {
  const socket = connect({ host: hostOf(peer), port: portOf(peer) });
  return new Promise<boolean>((resolve) => {
    socket.once("connect", () => resolve(false));
    socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(NO_ROUTE.has(code)));
    // Lets the events of the socket come first, in case this process has stood still.
    const answerLater = (answer: boolean): NodeJS.Timeout =>
      setTimeout(() => setImmediate(resolve, answer), CONNECT_MS_MAX).unref();
    const isName = isIP(hostOf(peer)) === 0;
    const timer = answerLater(!isName);
    socket.once("lookup", () => {
      clearTimeout(timer);
      answerLater(true);
    });
  }).finally(() => socket.destroy());
}
