import type { ModelMessage } from "ai";
import { respond, type Store } from "./programs.ts";

let count = 0;
const conversation: ModelMessage[] = [];

const store: Store = {
  increment: () => ++count,
  append(message) {
    conversation.push(message);
    return conversation;
  },
};

export default { fetch: (request: Request): Promise<Response> => respond(request, store) };
