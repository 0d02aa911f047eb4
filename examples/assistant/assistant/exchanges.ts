/** Questions and their answers, as the page shows them. Each change goes to the open pages, and to a caller that streams the reply. */
import type { Context, Socket } from "caxton";

interface Shown {
  readonly id: number;
  readonly question: string;
  readonly steps: string[];
  answer: string;
  /** Title of the ticket that waits for the user. */
  approval: string | null;
  status: "running" | "done" | "failed";
}

const SHOWN_MAX = 20;
/** All exchanges must fit into the turn in which a page connects. */
const TEXT_LENGTH_MAX = 6000;

let shown: Shown[] = [];
let lastId = 0;

export function showAll(socket: Socket): void {
  socket.send({ type: "clear" });
  for (const exchange of shown) socket.send({ type: "exchange", ...exchange });
}

export class Exchange {
  readonly ctx: Context;
  readonly #shown: Shown;

  constructor(question: string, ctx: Context) {
    this.ctx = ctx;
    this.#shown = {
      ...{ id: ++lastId, question: question.slice(0, TEXT_LENGTH_MAX / 3) },
      ...{ steps: [], answer: "", approval: null, status: "running" },
    };
    const firstId = lastId - SHOWN_MAX;
    shown = [
      ...shown.filter(({ id, status }) => id > firstId || status === "running"),
      this.#shown,
    ];
    this.#change({});
  }

  get id(): number {
    return this.#shown.id;
  }

  say(words: string): void {
    this.ctx.write(words);
    if (this.#shown.answer.length > TEXT_LENGTH_MAX) return;
    this.#shown.answer += words;
    this.ctx.sockets.broadcast({ type: "words", id: this.id, words });
  }

  /** Drops the words of an answer that was cut. */
  restart(): void {
    this.ctx.write("\n");
    this.#change({ answer: "" });
  }

  step(text: string): void {
    this.ctx.write(`${text}\n`);
    this.#change({ steps: [...this.#shown.steps, text.slice(0, 200)], answer: "" });
  }

  awaitApproval(title: string): void {
    this.ctx.write("Waiting for your approval\n");
    this.#change({ approval: title.slice(0, 200), answer: "" });
  }

  endApproval(isApproved: boolean): void {
    const step = `${isApproved ? "Approved" : "Not approved"}: ${this.#shown.approval!}`;
    this.#change({ approval: null, steps: [...this.#shown.steps, step] });
  }

  end(status: "done" | "failed", answer: string): void {
    this.#change({ status, answer: answer.slice(0, TEXT_LENGTH_MAX) });
  }

  #change(fields: Partial<Shown>): void {
    this.ctx.sockets.broadcast({ type: "exchange", ...Object.assign(this.#shown, fields) });
  }
}
