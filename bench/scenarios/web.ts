/** Measures agents that browsers talk to: how late the first word of a model reaches a route's caller, and what idle WebSockets cost. */
import { once } from "node:events";
import { createServer, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { WebSocket } from "ws";
import { readAgent } from "../../cli/agent-source.ts";
import { connect } from "../../sdk/client-ts/index.ts";
import aiRelay from "../agents/relay-ai-ts/index.ts";
import { chunkOf, STREAM_END } from "../harness/chat-agents.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { settledRssMb } from "../harness/settle.ts";
import { eachConcurrently } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

const AGENTS = join(import.meta.dirname, "../agents");
const WORD = "Hello";
const CONCURRENCY = 32;
/** Time in which idle actors leave memory and their garbage is collected. V8 then keeps the freed memory for 8 s. */
const FREED_MS = 20_000;
/** Number of sockets that send a message in the end. */
const WAKES = 200;
const LIMITS = "public: true, requestsMax: 100000";

export interface WebOptions extends ScenarioOptions {
  readonly sockets: number;
}

type Measured = Pick<Report, "figures" | "ratios">;
type Body = AsyncIterable<Uint8Array>;

/** A model that writes its first word at once, and ends its answer when `finish` is called. */
class Model {
  readonly #open: ServerResponse[] = [];
  readonly server = createServer((asked, response) => {
    asked.resume();
    response.setHeader("content-type", "text/event-stream");
    response.write(chunkOf({ delta: { role: "assistant", content: WORD } }));
    this.#open.push(response);
  });

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  finish(): void {
    for (const response of this.#open.splice(0)) response.end(STREAM_END);
  }
}

export async function web(options: WebOptions): Promise<Measured> {
  const words = await withServer(options, "words", (server) => firstWords(server, options));
  const sockets = await withServer(options, "sockets", (server) => idleSockets(server, options));
  return { figures: { ...words.figures, ...sockets }, ratios: words.ratios };
}

async function withServer<T>(
  { directory }: WebOptions,
  folder: string,
  work: (server: ServerProcess) => Promise<T>,
): Promise<T> {
  const settings = [
    "egress.allowedAddresses=127.0.0.1",
    "snapshots.idleMs=1000",
    "workers.count=1",
  ];
  const server = await ServerProcess.start(join(directory, folder), settings);
  try {
    return await work(server);
  } finally {
    await server.kill();
  }
}

async function deploy(server: ServerProcess, folder: string, spec: string): Promise<void> {
  const { manifest, source } = await readAgent(join(AGENTS, folder), {});
  const client = connect({ endpoint: server.endpoint });
  await client
    .deploy({ manifest: `${manifest}spec: ${spec}\n`, source })
    .finally(() => client.close());
}

/** Alternates each way through an agent with the same way without Caxton. The first third of the time is a warm-up. */
async function firstWords(server: ServerProcess, { seconds, say }: WebOptions): Promise<Measured> {
  const model = new Model();
  await once(model.server.listen(0, "127.0.0.1"), "listening");
  const { url } = model;
  const spec = `{ egress: [{ host: "${url}", idempotent: true }], http: [{ path: /, ${LIMITS} }] }`;
  for (const folder of ["relay-ts", "relay-ai-ts"]) await deploy(server, folder, spec);
  const post = async (to: string): Promise<Body> =>
    ((await once(request(to, { method: "POST" }).end(url), "response")) as [Body])[0];
  const routeOf = (name: string): string => `http://${server.restEndpoint}/agents/default/${name}/`;
  const inNode = async (): Promise<Body> =>
    (await aiRelay.fetch(new Request(url, { method: "POST", body: url }))).body!;
  const pairs = {
    "": [() => post(routeOf("relay")), () => post(url)],
    ai_sdk_: [() => post(routeOf("relay-ai")), inNode],
  };
  const figures: Record<string, number> = {};
  const ratios: Record<string, number> = {};
  for (const [prefix, ways] of Object.entries(pairs)) {
    say(`first words${prefix && " with the AI SDK"}`);
    const samples: number[][] = [[], []];
    for (const endMs = performance.now() + seconds * 1500; performance.now() < endMs;) {
      for (const [i, way] of ways.entries()) samples[i]!.push(await firstWordMs(way, model));
    }
    const [through = [], bare = []] = samples.map((all) => all.slice(Math.floor(all.length / 3)));
    const [p50, bareP50] = [percentile(through, 0.5), percentile(bare, 0.5)];
    figures[`${prefix}first_word_p50_ms`] = p50;
    figures[`${prefix}first_word_p99_ms`] = percentile(through, 0.99);
    figures[`${prefix}bare_first_word_p50_ms`] = bareP50;
    figures[`${prefix}added_p50_ms`] = p50 - bareP50;
    ratios[`${prefix}first_word_to_bare`] = p50 / bareP50;
  }
  model.server.close().closeAllConnections();
  return { figures, ratios };
}

async function firstWordMs(ask: () => Promise<Body>, model: Model): Promise<number> {
  const startMs = performance.now();
  let tookMs: number | undefined;
  let text = "";
  for await (const part of await ask()) {
    text += Buffer.from(part).toString();
    if (tookMs !== undefined || !text.includes(WORD)) continue;
    tookMs = performance.now() - startMs;
    model.finish();
  }
  if (tookMs === undefined) throw new Error(`the answer lacks the model's word: ${text}`);
  return tookMs;
}

/** Opens one socket to each actor, waits until the actors have left memory, and checks that their sockets still work. */
async function idleSockets(
  server: ServerProcess,
  { sockets, say }: WebOptions,
): Promise<Report["figures"]> {
  const route = `method: GET, path: "/{id}", key: "{id}", websocket: true, sockets: { max: ${sockets} }`;
  await deploy(server, "room-ts", `{ http: [{ ${route}, ${LIMITS} }] }`);
  const beforeMb = await settledRssMb(server);
  say(`${sockets} sockets are opened`);
  const open: WebSocket[] = [];
  await eachConcurrently(sockets, CONCURRENCY, async (i) => {
    open[i] = new WebSocket(`ws://${server.restEndpoint}/agents/default/room/${i}`);
    await once(open[i], "open");
  });
  while (await hasLiveActors(server)) await settledRssMb(server);
  await wait(FREED_MS);
  const afterMb = await settledRssMb(server);
  const wakes: number[] = [];
  for (let i = 0; i < sockets; i += Math.ceil(sockets / WAKES)) {
    const startMs = performance.now();
    open[i]!.send(WORD);
    const [echo] = (await once(open[i]!, "message")) as [Buffer];
    if (echo.toString() !== WORD) throw new Error(`socket ${i} has got "${echo.toString()}"`);
    wakes.push(performance.now() - startMs);
  }
  const stillOpen = open.filter(({ readyState }) => readyState === WebSocket.OPEN).length;
  for (const socket of open) socket.terminate();
  if (stillOpen < sockets) throw new Error(`${sockets - stillOpen} sockets were closed`);
  return {
    [`mb_for_${sockets}_sockets`]: afterMb - beforeMb,
    server_mb: afterMb,
    wake_p50_ms: percentile(wakes, 0.5),
  };
}

async function hasLiveActors(server: ServerProcess): Promise<boolean> {
  const metrics = await (await fetch(`http://${server.httpEndpoint}/metrics`)).text();
  return /^caxton_agent_memory_bytes\{.*\} [1-9]/m.test(metrics);
}
