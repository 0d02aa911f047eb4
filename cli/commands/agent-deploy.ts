import { Command, Option } from "commander";
import type {
  DeployAgentRequest,
  DeployAgentResponse,
  DeployStage,
  UpgradePreview,
} from "../../src/gen/caxton/v1/agent.ts";
import { readAgent, type SourceOptions } from "../agent-source.ts";
import { many, note, pairs, type Printer } from "../output.ts";
import { enumName } from "../plain.ts";
import { rolloutText } from "../rollout-text.ts";
import { inSession, type Session } from "../session.ts";

interface DeployOptions extends SourceOptions {
  readonly resetMemory: boolean;
  readonly dryRun: boolean;
  readonly again: boolean;
  readonly wait: boolean;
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
    .option("--again", "deploy the version even if it was rolled back", false)
    .addOption(
      new Option("--wait", "wait for the end of a rollout; exit with 5 if it is rolled back")
        .default(false)
        .conflicts(["watch", "dryRun"]),
    )
    .option("--watch", "deploy again whenever a file changes, until interrupted", false)
    .action((path: string, options: DeployOptions, own: Command) =>
      inSession(own, async (session) => {
        const read = async (): Promise<DeployAgentRequest> => ({
          ...(await readAgent(path, options)),
          resetMemory: options.resetMemory,
          dryRun: options.dryRun,
          again: options.again,
        });
        const send = (request: DeployAgentRequest) => deploy(session, request, options.wait);
        if (!options.watch) return send(await read());
        const { redeployOnChange } = await import("../watch.ts");
        return redeployOnChange(path, read, send);
      }),
    );
}

async function deploy(
  { client, printer }: Session,
  request: DeployAgentRequest,
  waits: boolean,
): Promise<void> {
  const answer = await client.deploy(request);
  const headline = headlineOf(answer, request.dryRun === true);
  if (!waits || answer.rollout === undefined) {
    printer.sentence(headline, answer);
    report(answer, printer);
    return;
  }
  note(headline);
  report(answer, printer);
  const { waitForRollout } = await import("../rollout-wait.ts");
  const rollout = await waitForRollout(client, answer.rollout);
  printer.sentence(rolloutText(rollout), { ...answer, rollout });
}

function headlineOf({ agent, changed, rollout }: DeployAgentResponse, isDryRun: boolean): string {
  if (rollout !== undefined && !(isDryRun && changed)) return rolloutText(rollout);
  const { namespace, name, version } = agent!;
  const plan = rollout
    ? `would be rolled out in ${many(rollout.steps, "step")}`
    : "would be deployed";
  const change = isDryRun ? plan : "is deployed";
  return `${namespace}/${name} ${changed ? change : "is unchanged"}, version ${version.slice(0, 12)}`;
}

function report(answer: DeployAgentResponse, printer: Printer): void {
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
