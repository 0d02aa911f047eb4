/** The agents whose messages the tests of cancellation cancel. */
import { PYTHON } from "./python-job-program.ts";

/** Like the SDKs of model providers, it retries each failed call, and ignores the name of the error. */
const PACKAGE = `
export const appOf = (route) => ({
  async fetch(request, ctx) {
    try { return await route(request, ctx); } catch { return new Response("Internal Server Error", { status: 500 }); }
  },
});
export async function call(url, delayMs) {
  for (let attempt = 1; ; attempt++) {
    try { return await fetch(url); } catch (cause) {
      if (attempt === 3) throw new Error("Connection error.", { cause });
      await new Promise((resolve) => setTimeout(resolve, delayMs));
    }
  }
}`;

/** A message is `verb name argument`. The actor with the key `name` keeps the notes of the job. */
const TYPESCRIPT = `
import { TerminalError } from "caxton";
import { call } from "model";
const notes = [];
export async function onMessage({ text, headers, bytes }, ctx) {
  const [verb, name, argument, key, ...keys] = text.split(" ");
  const at = (key) => "default/" + ctx.agent + "/" + key;
  const url = (path) => ctx.config("server") + "/" + path + "/" + name;
  const note = (text) => ctx.ask(at(name), "note - " + text);
  const below = (level, options) => ctx.ask(at(key ?? name + level), ["chain", name, level, ...keys].join(" "), { timeoutMs: 1e9, ...options });
  if (verb === "note") return void notes.push(argument + Object.keys(headers));
  if (verb === "notes") return notes;
  if (verb === "fail") throw new Error("broken at " + Date.now());
  if (verb === "chain") {
    try { await (argument === "0" ? fetch(url("hang")) : below(argument - 1)); }
    finally {
      await note("asked" + argument);
      await fetch(url("undo" + argument), { method: "POST" });
      ctx.send(at(name), "note - sent" + argument);
    }
  }
  if (verb === "waits") {
    const waits = [fetch(url("hang")), ctx.sleep(1e9), ctx.event("e", { timeoutMs: 1e9 }).message];
    const results = await Promise.allSettled(waits);
    const later = await Promise.allSettled([fetch(url("late")), ctx.sleep(1), note("late")]);
    const all = [...results, ...later].every(({ reason }) => reason === ctx.signal.reason);
    return all && ctx.signal.reason.code + " " + ctx.signal.reason.name;
  }
  if (verb === "stream") {
    const reader = (await fetch(url("endless"))).body.getReader();
    const { value } = await reader.read();
    try { await Promise.all([fetch(url("hang")), ctx.sleep(1e9)]); } catch { return value; }
  }
  if (verb === "ignore") {
    try { await fetch(url("hang")); } catch { await ctx.sleep(1e9); }
  }
  if (verb === "insist") {
    const nap = () => new Promise((resolve) => setTimeout(resolve, 10));
    const insist = async () => {
      await ctx.sleep(1e9).catch(() => {});
      await nap();
      notes.push(await fetch(url("late")).then(() => "called", ({ code }) => code));
    };
    try { await fetch(url("hang")); } finally { await insist(); }
  }
  if (verb === "botch") {
    try { await fetch(url("hang")); } catch (cause) {
      ctx.send(at(name), "note - sent");
      if (argument === "long") for (let i = 0; i < 1e6; i++);
      throw argument === "terminal" ? new TerminalError("botched") : new Error("botched", { cause });
    }
  }
  if (verb === "parallel") {
    const step = async (path) => {
      try { await fetch(url("hang")); } catch (error) {
        if ((await fetch(url(path))).status !== 200) throw new Error("botched " + path);
        await note(path);
        throw error;
      }
    };
    const steps = Promise.all([step("gate-a"), step("gate-b")]);
    return argument === "partial" ? steps.catch(() => "partial") : steps;
  }
  if (verb === "beside") {
    const refund = async () => { await fetch(url("gate")); await fetch(url("undo")); await note("refunded"); };
    await Promise.all([ctx.shield(refund), fetch(url("hang"))]);
    return "shipped";
  }
  if (verb === "handled") {
    const refund = (path) => fetch(url(path)).then(() => { if (path === "first") throw new Error("botched"); });
    await Promise.allSettled([fetch(url("hang"))]);
    try { await ctx.shield(() => refund("first")); } catch {}
    try { await ctx.shield(() => refund("first")); } catch { await refund("second"); }
    await ctx.shield(() => refund("first")).catch(() => refund("second"));
    ctx.signal.throwIfAborted();
  }
  if (verb === "sibling") {
    const work = () => (argument === "package" ? call(url("hang"), 1) : fetch(url("hang")));
    await Promise.all([work().catch(() => note("undone").then(() => { throw new Error("botched"); })), ctx.sleep(1e9)]);
  }
  if (verb === "branch") {
    const step = async () => { try { await fetch(url("hang")); } finally { await ctx.ask("default/absent/x", ""); } };
    await Promise.all([step(), ctx.sleep(1e9)]);
  }
  if (verb === "decorated") {
    const promise = Object.assign(fetch(url("hang")), { own: true });
    if (ctx.shield(() => promise) !== promise) throw new Error("a copy");
    await promise;
  }
  if (verb === "twice") await Promise.all([fetch(url("hang")), fetch(url("hang"))]).catch(async (error) => { await note("undone"); throw error; });
  if (verb === "polling") {
    void (async () => { for (;;) await Promise.allSettled([fetch(url("poll")), new Promise((resolve) => setTimeout(resolve, 20))]); })();
    await fetch(url("hang"));
  }
  if (verb === "settled") {
    const steps = [fetch(url("hang")), ctx.sleep(1e9)];
    try { await Promise.all(steps); } catch (error) {
      await Promise.allSettled(steps);
      await note("undone");
      throw error;
    }
  }
  if (verb === "limited") {
    // Like a limiter, it runs each job in the chain of the one before.
    const jobs = [() => fetch(url("hang"))];
    const work = async () => { for (const job of jobs) await job().catch(() => ctx.signal); };
    const limit = (job) => new Promise((resolve, reject) => jobs.push(() => Promise.resolve().then(job).then(resolve, reject)));
    void work();
    try { await ctx.sleep(1e9); } finally { await limit(() => note("undone")); }
  }
  if (verb === "token") {
    const token = fetch(url("hang"), argument === "signal" ? { signal: ctx.signal } : {}).then(() => "token");
    const undo = async () => { await token; await note("undone"); };
    const other = async () => { for (let i = 0; i < 3; i++) await null; };
    const work = async () => {
      try { await (argument === "unawaited" ? ctx.sleep(1e9) : token); } finally {
        if (argument === "late") await note("first");
        if (argument === "parallel") await Promise.all([undo(), other()]);
        else if (argument === "thrown") { try { throw name; } catch {} await undo(); }
        else if (argument === "retried") await (async () => { let last; for (const step of [undo, undo]) try { return await step(); } catch (error) { last = error; } throw last; })();
        else if (argument === "aborted") await (async () => { for (;;) try { return await ctx.ask("default/absent/x", ""); } catch { ctx.signal.throwIfAborted(); } })();
        else if (argument === "loop") for await (const _ of [1]) await undo();
        else if (argument === "unclosable") for await (const _ of { [Symbol.asyncIterator]: () => ({ next: async () => ({}), return: () => JSON.parse("") }) }) await undo();
        else if (argument === "inline") { using _ = null; await undo(); }
        else if (argument === "settled") throw (await Promise.allSettled([undo()]))[0].reason;
        else if (argument === "using") await (async () => { using _ = null; await undo(); })();
        else if (argument === "helper") await (async () => { try { await undo(); } catch (error) { await note("logged"); throw error; } })();
        else if (argument === "logged") try { await undo(); } catch (error) { await note("logged"); throw error; }
        else if (argument === "nested") try { await undo(); } finally { try { await note("closed"); await token; } catch {} }
        else await undo();
      }
    };
    if (argument === "returned") return work().catch(() => "partial");
    if (argument === "exit") { await using _ = { [Symbol.asyncDispose]: undo }; await token; }
    await (argument === "callback" ? token.finally(undo) : work());
  }
  if (verb === "rethrow" && argument === "streaming")
    try { for await (const _ of (await fetch(url("endless"))).body) await call(url("hang"), 1); } finally { await note("undone"); }
  if (verb === "rethrow") {
    const handlers = {
      helper: async (error) => { await note("undone"); throw error; },
      tolerant: async (error) => { try { await ctx.ask("default/absent/x", ""); } catch {} throw error; },
      ignoring: async (error) => { try { await call; } catch {} throw error; },
      logging: async (error) => { try { await call; } catch { await note("logged"); } throw error; },
      shielding: (error) => ctx.shield(async () => { await note("undone"); throw error; }),
      choosing: async (error) => { await Promise.allSettled([call]); throw error instanceof Error ? error : new Error(error); },
      looping: async (error) => { for await (const _ of [1]) throw error; },
      prompt: async (error) => { throw error; },
      reject: (error) => Promise.reject(error),
    };
    const call = fetch(url("hang"));
    if (argument === "exit") { await using _ = { [Symbol.asyncDispose]: () => Promise.allSettled([call, note("undone")]) }; await call; }
    try { await call; } catch (error) {
      if (argument === "caught") for (const step of [call]) try { await step; } catch { continue; }
      else await handlers[argument](error);
      throw error;
    }
  }
  if (verb === "fallback") try { JSON.parse("{"); } catch { await fetch(url("hang"), { signal: ctx.signal }); }
  if (verb === "backup") try { JSON.parse("{"); } catch { await ctx.ask(at(name + "0"), "chain " + name + " 0", { signal: ctx.signal }); }
  if (verb === "bytes") return bytes;
  if (verb === "dispose") { await using _ = { [Symbol.asyncDispose]: () => ctx.ask("default/absent/x", "") }; await fetch(url("hang")); }
  if (verb === "napping") {
    const token = (async () => { await ctx.sleep(1e9); })();
    try { JSON.parse("{"); } catch { void fetch(url("hang")); await token; }
  }
  if (verb === "generator") {
    async function* steps() { try { yield await fetch(url("hang")); } finally { await ctx.ask("default/absent/x", ""); } }
    await Promise.all([steps().next(), ctx.sleep(1e9)]);
  }
  if (verb === "backoff") {
    const step = async () => {
      try { await new Promise((resolve) => (globalThis.wake = resolve)); await fetch(url("late")); } catch (error) {
        if (argument === "fails") await ctx.ask("default/absent/x", "");
        notes.push("undone");
        throw error;
      }
    };
    await Promise.all([step(), fetch(url("hang"))]);
  }
  if (verb === "any") {
    const step = async () => { try { await fetch(url("hang")); } finally { await note("undone"); } };
    await Promise.any([step(), step()]);
  }
  if (verb === "replaced") {
    const book = async () => { try { await fetch(url("hang")); } finally { await ctx.ask("default/absent/x", ""); } };
    try { await book(); } catch { ctx.signal.throwIfAborted(); }
  }
  if (verb === "lender") {
    void new Promise((resolve) => (globalThis.lend = resolve)).then((job) => job());
    await fetch(url("hang"));
  }
  if (verb === "borrower") {
    const job = async () => { try { JSON.parse("{"); } catch (cause) { throw new Error("invalid", { cause }); } };
    try { await new Promise((resolve, reject) => globalThis.lend(() => job().then(resolve, reject))); } catch (error) { return String(error); }
  }
  if (verb === "wake") setTimeout(globalThis.wake, 1);
  if (verb === "wrap") {
    const work = () => call(url("hang"), 1);
    if (argument === "earlier") {
      try { JSON.parse("{"); } catch { await note("undone"); }
      await work();
    }
    if (argument === "catch") try { await work(); } catch (error) { await note("undone"); throw error; }
    if (argument === "finally") try { await work(); } finally { await note("undone"); }
    if (argument === "callback") await work().finally(() => note("undone"));
  }
  if (verb === "spoil") {
    const pay = async () => { await fetch(url("hang")); throw new Error("botched"); };
    if (argument === "running") await ctx.shield(pay);
    if (argument === "asking") await ctx.shield(() => ctx.ask(at(name), "spoil " + name + " receiver"));
    if (argument === "stored") await ctx.shield(() => [ctx.ask(at(name), "spoil " + name + " receiver")])[0];
    if (argument === "receiver") await fetch(url("hang")).then(() => { throw new TerminalError("botched"); });
    if (argument === "rethrown") try { await ctx.shield(pay); } catch (error) { await note("undone"); throw error; }
    if (argument === "before") try { await ctx.shield(() => JSON.parse("botched")); } finally { await fetch(url("hang")); }
  }
  if (verb === "leave") {
    const attempt = (code) => Promise.resolve().then(code).then(() => notes.push("done"), () => notes.push("refused"));
    const leave = async () => {
      let body;
      const upload = fetch(url("late"), { method: "POST", body: new ReadableStream({ start: (given) => (body = given) }), duplex: "half" });
      await ctx.sleep(1e9).catch(() => {});
      body.close();
      await Promise.all([
        () => upload,
        () => fetch(url("late"), { signal: AbortSignal.timeout(1e9) }),
        () => note("late"),
        () => ctx.send(at(name), "note - late"),
        () => ctx.state.put("late", ""),
        () => ctx.sleep(1),
      ].map(attempt));
      await new Promise((resolve) => (AbortSignal.timeout(1).onabort = resolve));
      await new Promise((resolve) => setTimeout(resolve, 1));
      await attempt(() => fetch(url("late")));
    };
    try { await fetch(url("hang")); } finally {
      void leave();
      await (argument === "throws" ? Promise.reject(new Error("botched")) : ctx.sleep(1e9));
    }
  }
  if (["shield", "saga", "release", "second"].includes(verb)) {
    const pay = async () => { await fetch(url("hang")); await note("paid"); };
    if (verb === "shield") await ctx.shield(pay);
    else if (verb === "release") try { await ctx.sleep(1); } finally { await pay(); }
    else if (verb === "second") await ctx.sleep(1).finally(pay);
    else try { throw new Error("failed"); } catch { await pay(); }
    await fetch(url("late"));
  }
  if (verb === "abandon") {
    const controller = new AbortController();
    const asked = below(0, { signal: controller.signal, cancel: argument !== "keep" });
    await fetch(url("gate"));
    controller.abort();
    if (argument === "uncaught") await asked;
    return asked.catch(() => "abandoned");
  }
  if (verb === "retry") await Promise.all([call(url("hang"), 1), call(url("hang"), 200).catch(() => note("ended"))]);
  if (verb === "callback") await fetch(url("hang")).catch(() => note("caught")).finally(async () => { await note("one"); await note("two"); });
  if (verb === "tagged") {
    const tag = ([text]) => note(text);
    try { await fetch(url("hang")); } finally { await tag\`tagged\`; }
  }
  if (verb === "delegate") {
    async function* undo() { await note("one"); yield; await note("two"); }
    async function* work() {
      try { await fetch(url("hang")); } finally {
        try { yield; } catch { await note("thrown"); }
        yield* undo();
        await note("three");
      }
    }
    const steps = work();
    await steps.next();
    await note("refused").catch(() => {});
    await steps.throw(new Error());
    await note("refused").catch(() => {});
    await steps.next();
  }
  if (verb === "resume") {
    const steps = (function* () { try { throw 1; } catch { yield 1; yield 2; } })();
    steps.next();
    try { await fetch(url("hang")); } finally { steps.next(); await note("resumed"); }
  }
  if (verb === "leak") {
    const parse = async () => { try { JSON.parse("{"); } catch { await note("caught"); } };
    const steps = async () => { try { JSON.parse("{"); } catch { for await (const text of (0, ["a", "b"])) await note(text); } };
    const nested = async () => { try { JSON.parse("{"); } catch { for await (const text of await await ["c"]) await note(text); } };
    await parse();
    await steps();
    await nested();
    await fetch(url("hang"));
  }
}`;

export const FILES = {
  typescript: { "index.ts": TYPESCRIPT, "node_modules/model/index.js": PACKAGE },
  python: { "agent.py": PYTHON },
};

/** Like Hono and Starlette, their frameworks answer an error with the status 500. The compensation asks the agent in the path. */
export const APPS = {
  typescript: {
    "node_modules/model/index.js": PACKAGE,
    "index.ts": `import { appOf } from "model";
export default appOf(async (request, ctx) => {
  const work = fetch(ctx.config("server") + "/hang/app-" + ctx.key);
  if (ctx.key === "late") {
    await Promise.allSettled([work]);
    throw new Error(await ctx.shield(() => ctx.ask("default/job/x", "notes")));
  }
  try { await work; } finally { await ctx.ask("default/" + ctx.key + "/x", "notes"); }
});`,
  },
  python: {
    "agent.py": `import caxton

async def app(scope, receive, send):
    if scope["type"] != "http":
        return
    ctx = caxton.current_context()
    try:
        try:
            await ctx.fetch(f"{ctx.config('server')}/hang/app-{ctx.key}")
        finally:
            await ctx.ask(f"default/{ctx.key}/x", "notes")
    except Exception:
        await send({"type": "http.response.start", "status": 500})
        await send({"type": "http.response.body"})
        if ctx.key != "late":
            raise
`,
  },
};

/** The bundler turns each `await` of this program into a `yield`. */
export const WITH_ASYNC_HOOKS = {
  ...FILES.typescript,
  "index.ts": `import { AsyncLocalStorage } from "node:async_hooks"; new AsyncLocalStorage(); ${TYPESCRIPT}`,
};
