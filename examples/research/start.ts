/** The example that `npm run research` starts. docs/start/research.md explains it. */
import { mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { chooseModel, MODEL_HELP } from "../assistant/agents.ts";
import { bold, optionsOr, printHelp, Program, say } from "../wordcount/program.ts";
import { inTransaction } from "./database.ts";
import { installPython, leadOf, Research, type Study } from "./parts.ts";
import { sampleDocuments, startModel } from "./stand-ins.ts";

const HELP = `Usage: npm run research -- [--question TEXT] [--yes] [FILE.csv...]

Has agents study tables, and files their findings in a database if you approve.
Without files, it makes up three tables of bicycle rides.

Options:
  --question TEXT  what the model is asked about each table
  --yes            approve without asking
  --help           show this help

Variables:
  DATABASE_URL     a PostgreSQL database. Without it, SQLite writes .caxton/research.sqlite.
${MODEL_HELP}`;

const { study, isApproved } = optionsOr(HELP, () => {
  const question = { type: "string", default: "Which group has the largest sum?" } as const;
  const options = { question, yes: { type: "boolean" }, help: { type: "boolean" } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  if (values.help === true) printHelp(HELP);
  const read = (file: string): string =>
    readFileSync(resolve(process.env["INIT_CWD"] ?? "", file), "utf8");
  const given = Object.fromEntries(positionals.map((file) => [file, read(file)]));
  const documents = positionals.length > 0 ? given : sampleDocuments();
  return {
    study: { question: values.question, documents } satisfies Study,
    isApproved: values.yes === true,
  };
});

function chooseDatabase(): string {
  const url = process.env["DATABASE_URL"];
  if (url !== undefined && /^postgres(ql)?:/.test(url)) return url;
  if (url) throw new Error("DATABASE_URL must begin with postgres://");
  const folder = join(import.meta.dirname, "../../.caxton");
  mkdirSync(folder, { recursive: true });
  say(
    "There is no DATABASE_URL, so SQLite stands in for PostgreSQL, in .caxton/research.sqlite.\n",
  );
  return join(folder, "research.sqlite");
}

/** The end of the input counts as no. */
async function personApproves(): Promise<boolean> {
  say(bold("File these findings? [y/N] "));
  for await (const line of createInterface(process.stdin)) return /^y/i.test(line);
  return false;
}

const program = new Program();
await program.run(async () => {
  const [model, database] = [await chooseModel(startModel), chooseDatabase()];
  say("Starting a node and two programs. The first run installs pandas.\n");
  const research = await Research.start(program, installPython(), model, database);
  const name = `study-${Date.now()}`;
  const megabytes = Object.values(study.documents).join("").length / 1e6;
  say(
    `The console is at ${await research.node.console}\nThe workers bid for ${megabytes.toFixed(1)} MB of documents.\n\n`,
  );
  await research.begin(name, study);
  const waiting = await research.statusAfter(name, "working");
  if (waiting.step !== "waiting") throw new Error(JSON.stringify(waiting.reason));
  // Quotes keep the text of a model or a table from controlling the terminal.
  for (const { document, worker, cents, text } of waiting.findings!)
    say(`${document}, by ${worker} for ${cents} cents: ${JSON.stringify(text)}\n`);
  say("\n");
  if (isApproved || (await personApproves())) await research.approve(waiting);
  else await research.cancel(name);
  const { step, reason } = await research.statusAfter(name, "waiting");
  if (step === "failed") throw new Error(JSON.stringify(reason));
  const rows = await inTransaction(database, (query) =>
    query("SELECT document FROM research_findings WHERE study = $1", leadOf(name)),
  );
  await program.end(
    0,
    `The study is ${step}. The table research_findings has ${rows.length} rows of it.\n`,
  );
});
