/** The place for code that needs sockets, processes or native code, in each language. */
export const IN_A_TASK = "in an outside program, and call it with ctx.task (docs/agents/tasks.md)";
const FOR_SOCKETS = `use fetch, or open the connection ${IN_A_TASK}`;

/** Alternatives to the modules of Node.js that agents don't have. */
const OTHER_WAYS: Readonly<Record<string, string>> = {
  async_hooks: "pass values as arguments instead",
  child_process: `start the process ${IN_A_TASK}`,
  crypto:
    "use crypto.subtle for digests and HMAC, and @noble/ciphers or @noble/curves for the rest",
  fs: "keep data in variables or in ctx.state",
  http: "use fetch",
  http2: "use fetch",
  https: "use fetch",
  net: FOR_SOCKETS,
  tls: FOR_SOCKETS,
  worker_threads: "send messages to other agents with ctx.ask",
  zlib: "use the package fflate",
};

/** Returns what an agent can use instead of a module of Node.js. */
export function otherWay(module: string): string {
  const name = module.replace(/^node:/, "").split("/")[0]!;
  return OTHER_WAYS[name] ?? `use another package, or run that code ${IN_A_TASK}`;
}
