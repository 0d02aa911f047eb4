/** Runs the chat of an agent's folder without Caxton. Each input line is a conversation's name, a space and a question. */
import { join } from "node:path";
import { createInterface } from "node:readline";

type Chat = (history: unknown[], text: string) => Promise<string>;

const { chat } = (await import(join(process.argv[2]!, "index.ts"))) as { chat: Chat };
const histories = new Map<string, unknown[]>();
process.stdout.write("ready\n");
for await (const line of createInterface(process.stdin)) {
  const name = line.slice(0, line.indexOf(" "));
  if (!histories.has(name)) histories.set(name, []);
  process.stdout.write(`${await chat(histories.get(name)!, line.slice(name.length + 1))}\n`);
}
