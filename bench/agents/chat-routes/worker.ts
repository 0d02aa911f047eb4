/** The same programs as a Durable Object for each path. */
import { type Memory, respond } from "./programs.ts";

interface Store {
  get(key: string): Memory | undefined;
  put(key: string, value: Memory): void;
}

interface Bindings {
  readonly OBJECTS: { getByName(name: string): Programs };
}

export class Programs {
  readonly #store: Store;
  readonly #memory: Memory;

  constructor({ storage }: { readonly storage: { readonly kv: Store } }) {
    this.#store = storage.kv;
    this.#memory = storage.kv.get("memory") ?? { count: 0, messages: [] };
  }

  fetch(request: Request): Promise<Response> {
    return respond(request, this.#memory, () => this.#store.put("memory", this.#memory));
  }
}

export default {
  fetch: (request: Request, { OBJECTS }: Bindings): Promise<Response> =>
    OBJECTS.getByName(request.url).fetch(request),
};
