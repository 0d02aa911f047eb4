import type { Message } from "caxton";

const fibonacci = (n: number): number => (n < 2 ? n : fibonacci(n - 1) + fibonacci(n - 2));

const CHUNK = { id: "chat-1", created: 1, choices: [{ index: 0, delta: { content: "a word" } }] };

/** Each program takes about a tenth of a second, so that its message costs little beside it. */
const PROGRAMS: Readonly<Record<string, () => number | Promise<number>>> = {
  calls: () => fibonacci(27),

  json() {
    let sum = 0;
    for (let i = 0; i < 8000; i++) sum += JSON.parse(JSON.stringify(CHUNK)).created;
    return sum;
  },

  async promises() {
    const one = async (): Promise<number> => 1;
    let sum = 0;
    for (let i = 0; i < 30_000; i++) sum += await one();
    return sum;
  },
};

export async function onMessage({ text }: Message): Promise<string> {
  return String(await PROGRAMS[text]!());
}
