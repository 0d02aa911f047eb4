/**
 * Measures agents that wait for HTTP servers and for people: what a durable call adds to the bare call, and the memory and disk
 * space of many handlers that wait.
 */
import { randomBytes } from "node:crypto";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { type Call, inTurn } from "../harness/latency.ts";
import { percentile } from "../harness/percentile.ts";
import { metricSums } from "../harness/metric-sums.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { settledRssMb } from "../harness/settle.ts";
import { turnsDone, turnsOf } from "../harness/turns.ts";
import { deployTypeScript, eachConcurrently, Wire } from "../harness/wire.ts";
import type { OutsideOptions } from "./options.ts";

const AGENT = join(import.meta.dirname, "../agents/caller-ts");
const ANSWER = "yes";
const ACTORS = 64;
const CALLS_PER_ROUND = 50;
/** Calls before the measurement, for each of its seconds. V8 needs about 3,000 to compile the code on their way. */
const WARM_UP_CALLS_PER_SECOND = 400;
const CONCURRENCY = 64;
/** Time in which idle actors leave memory and their garbage is collected. V8 then keeps the freed memory for 8 s. */
const FREED_MS = 20_000;
/** Number of people who answer in the end. */
const ANSWERS = 200;

/** Results of tools in a conversation of about 200,000 tokens. */
const TOOL_CALLS = 100;
const TOOL_RESULT_BYTES = 8000;
/** Time after the first word of a model until the end of its answer. */
const MODEL_MS = 10;

/**
 * A server that answers requests to /now at once, those to /words like a model that writes, and all others when `release` is
 * called.
 */
class OutsideServer {
  readonly #waiting: ServerResponse[] = [];
  readonly #server = createServer((request, response) => {
    request.resume();
    if (request.url === "/now") response.end(ANSWER);
    else if (request.url === "/words") {
      response.setHeader("content-type", "text/event-stream");
      response.write(ANSWER);
      setTimeout(() => response.end(), MODEL_MS);
    } else this.#waiting.push(response);
  });
  url = "";

  async start(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", 0, resolve));
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  release(): void {
    for (const response of this.#waiting.splice(0)) response.end(ANSWER);
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}

export async function outside({
  calls,
  directory,
  people,
  say,
  seconds,
}: OutsideOptions): Promise<Pick<Report, "figures" | "ratios">> {
  const outsideServer = new OutsideServer();
  await outsideServer.start();
  const settings = [
    "egress.allowedAddresses=127.0.0.1",
    `egress.callsMax=${calls}`,
    `egress.callsPerAgentMax=${calls}`,
    "snapshots.idleMs=1000",
    "workers.count=1",
  ];
  const server = await ServerProcess.start(join(directory, "data"), settings);
  const wire = new Wire(server.endpoint);
  const tell = (actor: string, text: string): Promise<void> =>
    wire.send(`default/caller/${actor}`, Buffer.from(text));
  const ask = async (actor: string, text: string): Promise<string> =>
    Buffer.from(await wire.ask(`default/caller/${actor}`, Buffer.from(text))).toString();
  const expectAnswer = async (actor: string): Promise<void> => {
    const answer = await ask(actor, "answer");
    if (answer !== ANSWER) throw new Error(`${actor} has the answer "${answer}"`);
  };
  try {
    await deployTypeScript(wire, AGENT, `spec: { egress: [{ host: "${outsideServer.url}" }] }`);
    const figures = await callLatency(seconds, `${outsideServer.url}/now`, ask);
    const words = await wordLatency(seconds, `${outsideServer.url}/words`, ask, server);
    const bytesBefore = await loggedBytes(server);
    for (let i = 0; i < TOOL_CALLS; i++) {
      const result = randomBytes(TOOL_RESULT_BYTES / 2).toString("hex");
      await ask("talker", `talk ${outsideServer.url}/now ${result}`);
    }
    const talkBytes = (await loggedBytes(server)) - bytesBefore;

    say(`${calls} calls in flight`);
    await wait(FREED_MS);
    const idleMb = await settledRssMb(server);
    await eachConcurrently(calls, CONCURRENCY, (i) => tell(`c${i}`, `call ${outsideServer.url}/`));
    while (outsideServer.waiting < calls) await settledRssMb(server);
    await wait(FREED_MS);
    const callsMb = (await settledRssMb(server)) - idleMb;
    outsideServer.release();
    await eachConcurrently(calls, CONCURRENCY, (i) => expectAnswer(`c${i}`));

    say(`${people} people are asked`);
    await wait(FREED_MS);
    const beforeMb = await settledRssMb(server);
    const turnsBefore = await turnsOf(wire);
    await eachConcurrently(people, CONCURRENCY, (i) => tell(`p${i}`, "person"));
    await turnsDone(wire, turnsBefore + people);
    await wait(FREED_MS);
    const peopleMb = (await settledRssMb(server)) - beforeMb;
    const wakes: number[] = [];
    for (let i = 0; i < Math.min(ANSWERS, people); i++) {
      const actor = `p${Math.floor((i * people) / ANSWERS)}`;
      const url = `http://${server.restEndpoint}/api/v1/actors/default/caller/${actor}/state/path`;
      const { entry } = (await (await fetch(url)).json()) as { entry: { value: string } };
      const answered = async (): Promise<void> => {
        const eventUrl = `http://${server.restEndpoint}${entry.value}`;
        await fetch(eventUrl, { method: "POST", body: ANSWER });
        await expectAnswer(actor);
      };
      wakes.push(...(await inTurn(1, answered)));
    }
    return {
      figures: {
        ...figures,
        ...words,
        conversation_log_mb: talkBytes / 1e6,
        [`mb_for_${calls}_calls`]: callsMb,
        [`mb_for_${people}_people`]: peopleMb,
        disk_mb: (await wire.status()).storage!.bytes / 1e6,
        wake_p50_ms: percentile(wakes, 0.5),
        wake_p99_ms: percentile(wakes, 0.99),
        verified_answers: calls + wakes.length,
      },
      ratios: { log_bytes_to_received: talkBytes / (TOOL_CALLS * TOOL_RESULT_BYTES) },
    };
  } finally {
    wire.close();
    await server.kill();
    outsideServer.stop();
  }
}

/** Alternates asks that call the server, asks that call nothing, and bare calls. */
async function callLatency(
  seconds: number,
  url: string,
  ask: (actor: string, text: string) => Promise<string>,
): Promise<Record<string, number>> {
  let actor = 0;
  const asking = (text: string): Call => {
    return async () => {
      await ask(`a${actor++ % ACTORS}`, text);
    };
  };
  const bare: Call = async () => {
    await (await fetch(url)).text();
  };
  const calls: Readonly<Record<string, Call>> = {
    call: asking(`call ${url}`),
    ask: asking("nothing"),
    bare,
  };
  const samples: Record<string, number[]> = { call: [], ask: [], bare: [] };
  for (const call of Object.values(calls))
    await inTurn(WARM_UP_CALLS_PER_SECOND * Math.min(seconds, 10), call);
  for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
    for (const [name, call] of Object.entries(calls)) {
      samples[name]!.push(...(await inTurn(CALLS_PER_ROUND, call)));
    }
  }
  const p50 = (name: string): number => percentile(samples[name]!, 0.5);
  return {
    call_p50_ms: p50("call"),
    ask_p50_ms: p50("ask"),
    bare_call_p50_ms: p50("bare"),
    added_p50_ms: p50("call") - p50("ask") - p50("bare"),
  };
}

/** Alternates models whose first word comes through an actor and REST, and models that are called directly. */
async function wordLatency(
  seconds: number,
  url: string,
  ask: (actor: string, text: string) => Promise<string>,
  server: ServerProcess,
): Promise<Record<string, number>> {
  const query = "address=default/caller&performatives=part";
  const stream = await fetch(`http://${server.restEndpoint}/api/v1/messages:stream?${query}`);
  const events = stream.body!.getReader();
  const part = async (): Promise<void> => {
    // The stream also has comments.
    for (let text = ""; !text.includes("data: ");) {
      text = Buffer.from((await events.read()).value as Uint8Array).toString();
    }
  };
  const through: number[] = [];
  const bare: number[] = [];
  for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
    const askedMs = performance.now();
    const reply = ask("words", `pipe ${url}`);
    await part();
    through.push(performance.now() - askedMs);
    await reply;
    const calledMs = performance.now();
    const body = (await fetch(url)).body!.getReader();
    await body.read();
    bare.push(performance.now() - calledMs);
    await body.read();
  }
  await events.cancel();
  const first = percentile(through, 0.5);
  const bareFirst = percentile(bare, 0.5);
  return { first_word_p50_ms: first, bare_first_word_p50_ms: bareFirst };
}

/** Returns the number of bytes that the server has written to its log. */
async function loggedBytes(server: ServerProcess): Promise<number> {
  return (await metricSums(server))("frame_size_bytes_sum");
}
