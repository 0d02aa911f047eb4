/** Stands in for what a real study has: a language model, and documents. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

const STATIONS = ["Harbour", "Market", "University", "Old Town", "Airport"];
const MONTHS = ["april", "may", "june"];
const ROWS = 200_000;

/** Starts a server that speaks the protocol of OpenAI, and names the largest group of the figures. Resolves with its base URL. */
export async function startModel(): Promise<string> {
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const { messages } = body as { messages: { content: string }[] };
      const { rows, largest } = JSON.parse(messages.at(-1)!.content) as {
        rows: number;
        largest: Record<string, string | number>[];
      };
      const [first, second] = Object.entries(largest[0]!);
      const content = `${first![1]} leads with ${second![1]} ${second![0]}, in ${rows} rows.`;
      response.setHeader("content-type", "application/json");
      response.end(JSON.stringify({ choices: [{ message: { role: "assistant", content } }] }));
    });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
}

/** Returns made-up bicycle rides, about 3 MB for each month. Each month has another station with longer rides. */
export function sampleDocuments(): Record<string, string> {
  const tableOf = (month: number): string => {
    const rides = Array.from({ length: ROWS }, (_, n) => {
      const station = n % STATIONS.length;
      return `${STATIONS[station]!},${5 + (n % 31) + (station === month ? 10 : 0)},${n % 7}\n`;
    });
    return `station,minutes,km\n${rides.join("")}`;
  };
  return Object.fromEntries(MONTHS.map((name, month) => [`${name}.csv`, tableOf(month)]));
}
