/** Runs the programs in Durable Objects. Each keeps its data in memory, and writes only what has changed. */
import type { ModelMessage } from "ai";
import { respond, type Store } from "./programs.ts";

interface Keys {
  get(key: string): number | undefined;
  list(options: { readonly prefix: string }): Iterable<[string, ModelMessage]>;
  put(key: string, value: number | ModelMessage): void;
}

interface Bindings {
  readonly OBJECTS: { getByName(name: string): Programs };
}

const MESSAGE = "message-";

export class Programs implements Store {
  readonly #keys: Keys;
  readonly #conversation: ModelMessage[];
  #count: number;

  constructor(state: { readonly storage: { readonly kv: Keys } }) {
    this.#keys = state.storage.kv;
    this.#count = this.#keys.get("count") ?? 0;
    this.#conversation = Array.from(this.#keys.list({ prefix: MESSAGE }), ([, message]) => message);
  }

  increment(): number {
    this.#keys.put("count", ++this.#count);
    return this.#count;
  }

  append(message: ModelMessage): ModelMessage[] {
    const position = this.#conversation.push(message);
    // Keys are listed in the order of their text.
    this.#keys.put(MESSAGE + String(position).padStart(6, "0"), message);
    return this.#conversation;
  }

  fetch(request: Request): Promise<Response> {
    return respond(request, this);
  }
}

export default {
  fetch(request: Request, { OBJECTS }: Bindings): Promise<Response> {
    const id = request.url.split("/").at(-2)!;
    return OBJECTS.getByName(id).fetch(request);
  },
};
