/**
 * The promise of an event (`ctx.event`). An event that has lost a race is ended once the program has no reference to that
 * promise. Unlike a sleep, it could not begin again, so it must stay while a later handler may await it.
 */
import type { Message } from "caxton";
import { atEnd, atTurnEnd, endAsk, type Handler } from "./handlers.ts";
import { JOIN, type Joined } from "./waits.ts";

const NativePromise = Promise;

interface OpenEvent {
  readonly handler: Handler;
  readonly number: number;
  readonly reply: Promise<Message>;
  readonly promise: WeakRef<EventPromise>;
  /** Undefined after a lost race, because these functions keep the promise alive. It then passes all calls to `reply`. */
  settle: Omit<PromiseWithResolvers<Message>, "promise"> | undefined;
  listeners: number;
  isOver: boolean;
}

const lost = new Set<OpenEvent>();

function endUnreachable(): void {
  for (const event of lost) {
    if (!event.isOver && event.listeners === 0) {
      event.settle = undefined;
      if (event.promise.deref() !== undefined) continue;
      endAsk(event.handler, event.number);
    }
    lost.delete(event);
  }
}

function leaving(event: OpenEvent): () => void {
  return () => {
    event.listeners--;
    lost.add(event);
    atTurnEnd.add(endUnreachable);
    atEnd(event.handler).add(endUnreachable);
  };
}

export class EventPromise extends NativePromise<Message> {
  static override readonly [Symbol.species] = NativePromise;
  #event!: OpenEvent;

  static of(handler: Handler, number: number, reply: Promise<Message>): EventPromise {
    let settle: OpenEvent["settle"];
    const made = new EventPromise((resolve, reject) => (settle = { resolve, reject }));
    const promise = new WeakRef(made);
    const event: OpenEvent = {
      handler,
      number,
      reply,
      promise,
      settle,
      listeners: 0,
      isOver: false,
    };
    made.#event = event;
    void reply.then(
      (message) => ((event.isOver = true), event.settle?.resolve(message)),
      (error: unknown) => ((event.isOver = true), event.settle?.reject(error)),
    );
    if (lost.size > 0) atTurnEnd.add(endUnreachable);
    return made;
  }

  /** The promise that has the state. An upgrade carries that one (see variables/inspector.ts). */
  get [Symbol.for("caxton.settles")](): Promise<Message> {
    return this.#event.reply;
  }

  override then<A = Message, B = never>(
    done?: ((value: Message) => A | PromiseLike<A>) | null,
    failed?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const event = this.#event;
    event.listeners++;
    return event.settle === undefined ? event.reply.then(done, failed) : super.then(done, failed);
  }

  [JOIN](): Joined {
    void this.then(undefined, () => undefined);
    // The race gets the reply itself, so that an event that has arrived wins against any later entry.
    return { promise: this.#event.reply, leave: leaving(this.#event) };
  }
}
