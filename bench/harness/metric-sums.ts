import type { ServerProcess } from "./server-process.ts";

/** Reads the server's metrics once. Resolves with a function that adds up all series of a name, given without `caxton_`. */
export async function metricSums(server: ServerProcess): Promise<(name: string) => number> {
  const text = await (await fetch(`http://${server.httpEndpoint}/metrics`)).text();
  return (name) =>
    [...text.matchAll(new RegExp(`^caxton_${name}(?:\\{.*\\})? (\\S+)$`, "gm"))].reduce(
      (total, [, value]) => total + Number(value),
      0,
    );
}
