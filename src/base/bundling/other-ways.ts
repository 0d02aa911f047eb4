/** Alternatives to the modules of Node.js that agents don't have. */
const OTHER_WAYS: Readonly<Record<string, string>> = {
  async_hooks: "pass values as arguments instead",
  child_process: "let a client run the program, and ask the client with ctx.event",
  crypto:
    "use crypto.subtle for digests and HMAC, and @noble/ciphers or @noble/curves for the rest",
  fs: "keep data in variables or in ctx.state",
  http: "use fetch",
  http2: "use fetch",
  https: "use fetch",
  net: "use fetch",
  tls: "use fetch",
  worker_threads: "send messages to other agents with ctx.ask",
  zlib: "use the package fflate",
};

/** Returns what an agent can use instead of a module of Node.js. */
export function otherWay(module: string): string {
  const name = module.replace(/^node:/, "").split("/")[0]!;
  return OTHER_WAYS[name] ?? "use another package, or let a client do it and send messages";
}
