/**
 * The demonstration that `caxton demo` and `npm start` run. It counts the words of a text with actors, kills its own node half-way, and
 * shows that every count is still right.
 */
import { parseArgs } from "node:util";
import { ranked } from "./counts.ts";
import { natsServerPath } from "./nats-server.ts";
import { STORAGE_ENGINES, type StorageEngine } from "./node-process.ts";
import { bold, caxtonPath, optionsOr, printHelp, Program, readText, say } from "./program.ts";
import { wordTable } from "./report.ts";
import { type Outcome, run } from "./run.ts";
import { number } from "./screen.ts";

const FAULTS_SHOWN = 10;

const HELP = `Usage: caxton demo [options]
       npm start -- [options]

Counts the words of a text with actors, kills the node with SIGKILL half-way, restarts
it, and compares the counts with the text. Then it serves until Ctrl-C. The data is in
a temporary folder and is deleted at the end.

Options:
  --input FILE  text to count; words are the letters a to z (default: Caxton's docs)
  --port N      port of the API (default: a free one)
  --storage S   embedded (default), or jetstream: the nats-server is killed as well
  --once        exit after the comparison: 0 if all counts are right, else 1
  --json        print the result as one line of JSON
  --help        show this help
`;

interface Options {
  readonly input: string | undefined;
  readonly port: number;
  readonly storage: StorageEngine;
  readonly once: boolean;
  readonly json: boolean;
}

const options = optionsOr(HELP, () => optionsOf(process.argv.slice(2)));
const program = new Program();
await program.run(main);

async function main(): Promise<void> {
  const { name, bytes } = readText(options.input);
  say(`\n${bold("Caxton")} counts the words of ${name}, ${number(bytes.length)} bytes.\n\n`);
  const { port: grpcPort, storage } = options;
  if (storage === "jetstream") process.env["CAXTON_NATS_SERVER"] = natsServerPath();
  const place = { folder: program.folder, grpcPort, storage };
  const outcome = await run({
    place,
    bytes,
    started: (node) => {
      program.add(node);
    },
  });
  process.stdout.write(options.json ? `${json(outcome)}\n` : report(outcome));
  for (const fault of outcome.faults.slice(0, FAULTS_SHOWN)) say(`  ${fault}\n`);
  if (options.once) {
    await program.end(outcome.faults.length === 0 ? 0 : 1);
    return;
  }
  say(whatNext(outcome, await outcome.node.console));
  program.isServing = true;
  const how = await outcome.node.ended;
  if (!program.isEnding) throw new Error(`the node ended: ${how}`);
}

function optionsOf(args: string[]): Options {
  const input = { type: "string" } as const;
  const flag = { type: "boolean", default: false } as const;
  const { values } = parseArgs({
    args,
    options: { input, port: input, storage: input, once: flag, json: flag, help: flag },
  });
  if (values.help) printHelp(HELP);
  const port = Number(values.port ?? 0);
  if (!(Number.isInteger(port) && port >= 0 && port <= 65_535)) {
    throw new Error(`--port ${values.port ?? ""} is not a port number.`);
  }
  const storage = STORAGE_ENGINES.find((engine) => engine === (values.storage ?? "embedded"));
  if (storage === undefined) {
    throw new Error(
      `--storage ${values.storage ?? ""} is not one of ${STORAGE_ENGINES.join(", ")}.`,
    );
  }
  return { input: values.input, port, storage, once: values.once, json: values.json };
}

function json({
  counts,
  faults,
  sent,
  facts,
  kills,
  ackedBeforeKill,
  resumedFrom,
  awaitsOpenAtKill,
}: Outcome): string {
  return JSON.stringify({
    counts: Object.fromEntries(ranked(counts)),
    sent,
    handled: facts.handled,
    replayed: facts.replayed,
    kills,
    acked_before_kill: ackedBeforeKill,
    resumed_from: resumedFrom,
    awaits_open_at_kill: awaitsOpenAtKill,
    exact: faults.length === 0,
  });
}

function report({ counts, faults, sent, facts, kills }: Outcome): string {
  return [
    wordTable(counts, faults),
    `  sent ${number(sent)}   handled ${number(facts.handled)}`,
    `   replayed ${number(facts.replayed)}   kills ${number(kills)}\n`,
  ].join("");
}

function whatNext({ endpoint, counts }: Outcome, consoleUrl: string): string {
  const caxton = caxtonPath();
  const word = ranked(counts)[0]?.[0] ?? "caxton";
  return `
The node serves until Ctrl-C. Look inside it at ${consoleUrl}, or in another terminal:

  export CAXTON_ENDPOINT=${endpoint}
  ${caxton} agent list
  ${caxton} state get default/counter/${word} count
  ${caxton} message ask --to default/splitter --content "${word} ${word}"
  ${caxton} message ask --to default/tally --performative query-ref

`;
}
