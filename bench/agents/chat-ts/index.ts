import type { Message } from "caxton";

interface Entry {
  readonly role: "user" | "assistant";
  readonly content: string;
  readonly atMs: number;
}

/** The benchmark changes this number for each deployment. */
const VERSION = 0;
const WORDS = "the order was sent to your address on Monday and should arrive soon "
  .repeat(6)
  .split(" ");

const history: Entry[] = [];
let count = 0;

export function onMessage(message: Message): string {
  const [command, kb] = message.text.split(" ");
  if (command === "count") count++;
  if (command === "fill") fill(Number(kb) * 1000);
  const checksum = command === "count" ? undefined : history.reduce(withEntry, 0);
  return JSON.stringify({ version: VERSION, count, messages: history.length, checksum });
}

/** Adds messages until the history has this size as JSON. Questions have 12 words, answers 60. */
function fill(bytes: number): void {
  for (let size = 0; size < bytes;) {
    const role = history.length % 2 === 0 ? "user" : "assistant";
    const from = Math.floor(Math.random() * 12);
    const content = `${history.length} ${WORDS.slice(from, from + (role === "user" ? 11 : 59)).join(" ")}`;
    history.push({ role, content, atMs: Date.now() + history.length });
    size += JSON.stringify(history.at(-1)).length + 1;
  }
}

function withEntry(sum: number, { role, content, atMs }: Entry): number {
  const letter = content.charCodeAt(sum % content.length);
  return (sum * 31 + role.length + content.length + letter + atMs) % 1_000_000_007;
}
