import { Command, Option } from "commander";
import type {
  DeployAgentRequest,
  DeployStage,
  UpgradePreview,
} from "../../src/gen/caxton/v1/agent.ts";
import { readAgent, type SourceOptions } from "../agent-source.ts";
import { note, pairs } from "../output.ts";
import { enumName } from "../plain.ts";
import { inSession, type Session } from "../session.ts";

interface DeployOptions extends SourceOptions {
  readonly resetMemory: boolean;
  readonly dryRun: boolean;
  readonly watch: boolean;
}

export function deployCommand(): Command {
  return new Command("deploy")
    .description("deploy a .wasm module, a source file, or a folder with agent.yaml")
    .argument("<path>", "file or folder")
    .option("--name <name>", "name of the agent (default: from the manifest or the file name)")
    .option("--namespace <namespace>", "namespace of the agent")
    .option("--manifest <file>", "manifest, YAML or JSON")
    .addOption(
      new Option("--lang <lang>", "language of a single source file (default: ts)").choices([
        "ts",
        "as",
      ]),
    )
    .option("--reset-memory", "drop the memory of existing actors if the code changed", false)
    .option(
      "--dry-run",
      "check the version and upgrade copies of actors, but deploy nothing",
      false,
    )
    .option("--watch", "deploy again whenever a file changes, until interrupted", false)
    .action((path: string, options: DeployOptions, own: Command) =>
      inSession(own, async (session) => {
        const read = async (): Promise<DeployAgentRequest> => ({
          ...(await readAgent(path, options)),
          resetMemory: options.resetMemory,
          dryRun: options.dryRun,
        });
        const send = (request: DeployAgentRequest) => deploy(session, request);
        if (!options.watch) return send(await read());
        const { redeployOnChange } = await import("../watch.ts");
        return redeployOnChange(path, read, send);
      }),
    );
}

async function deploy({ client, printer }: Session, request: DeployAgentRequest): Promise<void> {
  const answer = await client.deploy(request);
  const { namespace, name, version } = answer.agent!;
  const change = request.dryRun === true ? "would be deployed" : "is deployed";
  const outcome = answer.changed ? change : "is unchanged";
  printer.sentence(`${namespace}/${name} ${outcome}, version ${version.slice(0, 12)}`, answer);
  for (const { at, message, hint } of answer.warnings) note(`warning: ${at} ${message}. ${hint}`);
  if (printer.isForPrograms) return;
  answer.stages.forEach((stage) => reportStage(stage, printer.isWide));
  if (answer.upgrade !== undefined) reportUpgrade(answer.upgrade);
  const { actorsWithOpenHandlers, actorsWithTimers, messagesEnded } = answer;
  for (const [what, count] of [
    [
      "actors that keep the previous version until their open handlers have ended",
      actorsWithOpenHandlers,
    ],
    [
      "actors that keep the previous version until their timers and other waits have ended (see importTimers)",
      actorsWithTimers,
    ],
    ["open handlers that were ended; their messages are now dead letters", messagesEnded],
  ] as const) {
    if (count > 0) note(`  ${what}: ${count}`);
  }
}

function reportUpgrade(upgrade: UpgradePreview): void {
  const { actorsTried, keepsMemory, kept, added, gone, migrations, notes } = upgrade;
  if (keepsMemory) note("  actors that run this source keep their whole memory");
  if (actorsTried > 0)
    note(
      `  upgraded ${actorsTried === 1 ? "a copy of 1 actor" : `copies of ${actorsTried} actors`}`,
    );
  for (const [title, names] of Object.entries({ kept, new: added, gone, migrations })) {
    if (names.length > 0) note(`    ${title}: ${names.join(", ")}`);
  }
  for (const { name, text } of notes) note(`warning: ${name}: ${text}`);
}

function reportStage(stage: DeployStage, isWide: boolean): void {
  const facts = isWide ? ` ${pairs(stage.facts)}` : "";
  note(`  ${enumName(stage.stage)}: passed in ${stage.durationMs.toFixed(1)} ms${facts}`);
  for (const { at, message } of stage.findings) note(`    - ${at}: ${message}`);
}
