/** The example that `npm run assistant` starts: an agent that uses a model, searches, and asks before it acts. */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bold, caxtonPath, optionsOr, printHelp, say } from "../wordcount/program.ts";
import { startModel } from "./model.ts";
import { Assistant, type Model } from "./parts.ts";

const HELP = `Usage: npm run assistant -- [--port N]

Starts an assistant for Caxton's documentation, and a web page to talk to it.
Conversations are kept in .caxton/assistant.

Options:
  --port N  port of the node that serves the page (default: 8090)
  --help    show this help

Variables:
  OPENAI_API_KEY   key of the model. Without it, a small program stands in for the model.
  OPENAI_BASE_URL  another server that speaks the protocol of OpenAI
  OPENAI_MODEL     name of the model (default: gpt-5-mini)
`;

const WORD_MS = 25;
const FOLDER = join(import.meta.dirname, "../../.caxton/assistant");

const port = optionsOr(HELP, () => {
  const options = { port: { type: "string", default: "8090" }, help: { type: "boolean" } } as const;
  const { values } = parseArgs({ options });
  if (values.help === true) printHelp(HELP);
  return Number(values.port);
});

async function chooseModel(): Promise<Model> {
  const { OPENAI_API_KEY: key = "none", OPENAI_BASE_URL: url } = process.env;
  const name = process.env["OPENAI_MODEL"] ?? "gpt-5-mini";
  if (url !== undefined) return { url, name, key };
  if (key !== "none") return { url: "https://api.openai.com/v1", name, key };
  say("There is no OPENAI_API_KEY, so a small program stands in for the model.\n");
  return { url: await startModel(undefined, WORD_MS), name: "stand-in", key };
}

async function main(): Promise<never> {
  const assistant = await Assistant.start(FOLDER, await chooseModel(), port);
  say(`
The assistant runs. Open ${bold(assistant.page)}

Kill its node whenever you like, also while it waits for the model or for you. It goes on where it was:

  kill -9 ${assistant.node.pid}

To talk to it from a terminal:

  export CAXTON_ENDPOINT=${await assistant.node.ready}
  ${caxtonPath()} message ask --to default/assistant/ada --stream --timeout 10m --content "What happens when the disk is full?"

Ctrl-C stops it.
`);
  for (;;) {
    const how = await assistant.node.ended;
    say(`The node ended with ${how} and is started again, `);
    await assistant.restart();
    say(`now as process ${assistant.node.pid}.\n`);
  }
}

await main().catch((error: unknown) => {
  say(`error: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(1);
});
