/**
 * Ports for servers that can't take port 0, or that start again on the same port. Nothing else takes such a port while its
 * server is down: the system and the nodes choose theirs from higher ranges, and other test processes see that this one holds
 * the UDP port with the same number, until it ends.
 */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { type EventEmitter, once } from "node:events";
import { createServer } from "node:net";

const HOST = "127.0.0.1";
const PORT_FROM = 12_000;
const PORT_BELOW = 20_000;

export async function reservePort(): Promise<number> {
  for (;;) {
    const port = randomInt(PORT_FROM, PORT_BELOW);
    const claim = createSocket("udp4").bind(port, HOST).unref();
    if (!(await isInUse(claim)) && (await isFree(port))) return port;
    claim.close();
  }
}

export function reservePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, reservePort));
}

async function isFree(port: number): Promise<boolean> {
  const probe = createServer().listen(port, HOST);
  if (await isInUse(probe)) return false;
  await once(probe.close(), "close");
  return true;
}

/** Other errors don't count: a new network namespace has no loopback address yet. */
function isInUse(listener: EventEmitter): Promise<boolean> {
  return once(listener, "listening").then(
    () => false,
    (error: unknown) => (error as NodeJS.ErrnoException).code === "EADDRINUSE",
  );
}
