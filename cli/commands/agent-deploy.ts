import { Command, Option } from "commander";
import type { DeployAgentRequest } from "../../src/gen/caxton/v1/agent.ts";
import { readAgent, type SourceOptions } from "../agent-source.ts";
import { headlineOf, reportDeployment } from "../deploy-report.ts";
import { requireDryRuns } from "../dry-runs.ts";
import { note } from "../output.ts";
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
  if (request.dryRun === true) await requireDryRuns(client, "--dry-run");
  const { checkUploadSize } = await import("../upload-size.ts");
  await checkUploadSize(client, request);
  const { deployPatiently, waitForRollout } = await import("../rollout-wait.ts");
  const answer = await (waits ? deployPatiently(client, request) : client.deploy(request));
  const headline = headlineOf(answer, request.dryRun === true);
  if (!waits || answer.rollout === undefined) {
    printer.sentence(headline, answer);
    reportDeployment(answer, printer);
    return;
  }
  note(headline);
  reportDeployment(answer, printer);
  const rollout = await waitForRollout(client, answer.rollout);
  printer.sentence(rolloutText(rollout), { ...answer, rollout });
}
