import { type Memory, respond } from "./programs.ts";

const memory: Memory = { count: 0, messages: [] };

export default { fetch: (request: Request): Promise<Response> => respond(request, memory) };
