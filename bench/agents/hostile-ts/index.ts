/** Does what its messages say, and uses as much as its limits allow. */
import type { Context, Message } from "caxton";

const TEXT = "x".repeat(8000);
const ACTORS = 1000;
/** A turn of a few milliseconds, just too short to count as a long one. */
const STEPS = 100_000;

export function onMessage(message: Message, ctx: Context): void {
  switch (message.text) {
    case "computes":
      for (;;);
    case "works":
      for (let i = 0; i < STEPS; i++);
      return;
    case "fails":
      throw new Error(TEXT);
    case "logs":
      for (let i = 0; i < 256; i++) ctx.log.info(TEXT);
      return;
    case "stores":
      for (let i = 0; i < 60; i++) ctx.state.put(`key-${i}`, TEXT);
      return;
    case "sends": {
      const actors = Number(ctx.config("actors") ?? ACTORS);
      for (let i = 0; i < 500; i++) {
        ctx.send(`${ctx.namespace}/${ctx.agent}/${Math.floor(Math.random() * actors)}`, "nothing");
      }
    }
  }
}
