/** Finds what the turns of a request to the agent `chat-routes` spend their time on. Runs them without a server, and plays the model itself. */
import { hash } from "node:crypto";
import {
  FLAG_CLIENT,
  FLAG_REPLY,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
} from "../../src/actors/message/envelope-codes.ts";
import { RESPONSE_URL, REST_HEADER } from "../../src/actors/message/http-parts.ts";
import { compileManifest } from "../../src/actors/agent/manifest.ts";
import {
  decodeDelta,
  type LoadedModule,
  readQuickJs,
  patchQuickJs,
} from "../../src/actors/wasm/index.ts";
import { locate } from "../../src/actors/wasm/quickjs/stack-trace.ts";
import { planAdditions } from "../../src/actors/wasm/rewrite/additions.ts";
import { ByteReader } from "../../src/actors/wasm/rewrite/byte-reader.ts";
import { encodeModule } from "../../src/actors/wasm/rewrite/encode-module.ts";
import { Findings } from "../../src/actors/wasm/rewrite/findings.ts";
import { SECTION } from "../../src/actors/wasm/rewrite/module-model.ts";
import { parseModule } from "../../src/actors/wasm/rewrite/parse-module.ts";
import { bundleAgent } from "../../src/base/bundling/bundling.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { compileTypeScript } from "../../src/compile/languages/typescript.ts";
import { deployPipeline } from "../../src/compile/pipeline/pipeline.ts";
import { Solo, type SoloMessage, type Turn } from "../../test/agents/solo.ts";
import { manifest } from "../../test/support/wire.ts";
import { answerTo, chunkOf, completionOf, QUESTION, STREAM_END, wordsOf } from "./chat-agents.ts";
import { median } from "./percentile.ts";

/** The three add up to 1. */
export interface GuestShares {
  readonly author: number;
  readonly runtime: number;
  readonly metering: number;
}

const SAMPLES = 300;
const TIMING_MS = 6000;
/** As many as the gateway joins. */
const WORDS_PER_PART = 3;
const { limits } = loadConfig({});
const AGENT_LIMITS = compileManifest(manifest("script"), limits, true).limits;

export async function guestShares(
  folder: string,
  program: string,
  sentences: number,
): Promise<GuestShares> {
  const code = await build(folder);
  const request = (deliver: (message: SoloMessage) => Turn): number =>
    play(program, answerTo(1, sentences), deliver);
  const actors = [code, { ...code, module: unmetered() }].map((each) => new Solo(each));
  const timesMs = actors.map((): number[] => []);
  for (const endMs = performance.now() + TIMING_MS; performance.now() < endMs;) {
    for (const [i, actor] of actors.entries()) {
      const startMs = performance.now();
      request((message) => actor.run(message));
      timesMs[i]!.push(performance.now() - startMs);
    }
  }
  const [meteredMs, plainMs] = timesMs.map(median) as [number, number];
  const metering = Math.max(0, 1 - plainMs / meteredMs);

  const actor = new Solo(code);
  const run = (): number => request((message) => actor.run(message));
  // The first request of an actor also runs the top level.
  run();
  const step = Math.ceil(run() / SAMPLES);
  let [samples, ofAuthor, at] = [0, 0, step];
  request((message) => {
    for (let stack; (stack = actor.stackAt(message, at)) !== undefined; at += step) {
      samples++;
      // Frames of the runtime have no position in the author's files.
      ofAuthor += locate(stack.slice(0, 1), code.sourceMap!).length;
    }
    const turn = actor.run(message);
    at = Math.max(1, at - turn.fuel);
    return turn;
  });
  const author = (ofAuthor / samples) * (1 - metering);
  return { author, runtime: 1 - metering - author, metering };
}

/** Delivers a request, and the model's answer if the program asks for it. Returns the fuel. */
function play(program: string, answer: string, deliver: (message: SoloMessage) => Turn): number {
  const headers = {
    ...{ accept: "*/*", "accept-language": "*", "sec-fetch-mode": "cors", "user-agent": "node" },
    ...{ "content-type": "text/plain", "http-method": "POST", "http-stream-ms": "600000" },
    ...{ "http-origin": "http://localhost", "http-base": "/agents/default/programs" },
    ...{ "http-path": `/a/${program}`, "http-query": "", "http-param-id": "a" },
  };
  const flags = FLAG_CLIENT | FLAG_WANTS_REPLY;
  const messages: SoloMessage[] = [{ flags, content: QUESTION, replyWith: "stream", headers }];
  const responses = responsesTo(program, answer);
  let fuel = 0;
  for (const message of messages) {
    const turn = deliver(message);
    fuel += turn.fuel;
    if (!turn.isOpen) return fuel;
    for (const effect of turn.effects) {
      if (effect.kind === "timer" && effect.delayMs === 0)
        messages.push({ flags: FLAG_TIMER, correlation: effect.id });
      if (effect.kind === "ask")
        messages.push({
          flags: FLAG_REPLY,
          correlation: effect.number,
          content: responses.shift()!,
        });
    }
  }
  throw new Error(`the program ${program} has not replied`);
}

/** Returns the messages in which the gateway would pass on the model's answer. */
function responsesTo(program: string, answer: string): string[] {
  const ok = "HTTP/1.1 200 OK\r\n";
  if (program !== "stream")
    return [`${ok}content-type: application/json\r\n\r\n${completionOf(answer)}`];
  const more = `${ok}${REST_HEADER}: ${RESPONSE_URL}/1\r\n`;
  const responses = [`${more}content-type: text/event-stream\r\n\r\n`];
  const events = wordsOf(answer).map((content) => chunkOf({ delta: { content } }));
  while (events.length > 0)
    responses.push(`${more}\r\n${events.splice(0, WORDS_PER_PART).join("")}`);
  return [...responses, `${ok}\r\n${STREAM_END}`];
}

async function build(folder: string): Promise<LoadedModule> {
  const files = new Map([["index.ts", (await bundleAgent(folder, "index.ts")).text]]);
  const compiled = await compileTypeScript(files, limits.bundleBytesMax);
  if (compiled.kind === "failed") throw new Error(JSON.stringify(compiled.findings));
  const { program: text, sourceMap } = compiled;
  const outcome = deployPipeline(readQuickJs(), AGENT_LIMITS, limits, {
    guestKind: "quickjs",
    text,
    sourceMap,
  });
  if (!outcome.passed) throw new Error(JSON.stringify(outcome.refusal));
  const { module, template } = outcome.code;
  return {
    module: new WebAssembly.Module(Uint8Array.from(module.bytes)),
    guestKind: "quickjs",
    globals: module.info.mutableGlobals.map(({ exportName }) => exportName),
    template: decodeDelta(template!, hash("sha256", module.bytes)),
    sourceMap,
  };
}

/** Returns the interpreter with the exports that the host needs, but without the code for fuel, call depth and write marks. */
function unmetered(): WebAssembly.Module {
  const bytes = patchQuickJs(readQuickJs());
  const model = parseModule(bytes, new Findings());
  const { start, end } = model.sections.get(SECTION.code)!;
  const code = new ByteReader(bytes, start, end);
  // Skips the number of functions.
  code.u32();
  const additions = planAdditions(model, AGENT_LIMITS, false);
  return new WebAssembly.Module(
    Uint8Array.from(encodeModule(model, AGENT_LIMITS, additions, bytes.subarray(code.offset, end))),
  );
}
