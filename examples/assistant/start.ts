/** The example that `npm run assistant` starts: an agent that uses a model, searches, and asks before it acts. */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bold, caxtonPath, optionsOr, printHelp, say } from "../wordcount/program.ts";
import { chooseModel, MODEL_HELP } from "./agents.ts";
import { startModel } from "./model.ts";
import { Assistant } from "./parts.ts";

const HELP = `Usage: npm run assistant -- [--port N]

Starts an assistant for Caxton's documentation, and a web page to talk to it.
Conversations are kept in .caxton/assistant.

Options:
  --port N  port of the node that serves the page (default: 8090)
  --help    show this help

Variables:
${MODEL_HELP}`;

const WORD_MS = 25;
const FOLDER = join(import.meta.dirname, "../../.caxton/assistant");

const port = optionsOr(HELP, () => {
  const options = { port: { type: "string", default: "8090" }, help: { type: "boolean" } } as const;
  const { values } = parseArgs({ options });
  if (values.help === true) printHelp(HELP);
  return Number(values.port);
});

async function main(): Promise<never> {
  const model = await chooseModel(() => startModel(undefined, WORD_MS));
  const assistant = await Assistant.start(FOLDER, model, port);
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
