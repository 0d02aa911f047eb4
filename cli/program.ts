/** Defines the command line with all commands and their common options. */
import { Command, Help, Option, type ParseOptionsResult } from "commander";
import { entryFile } from "../src/base/assets.ts";
import { warnOfDeprecatedArguments } from "../src/base/deprecated-arguments.ts";
import { EXIT, EXIT_TEXT, type ExitName } from "../src/base/exit-codes.ts";
import { VERSION } from "../src/base/version.ts";
import { actorCommand } from "./commands/actor.ts";
import { adviseCommand } from "./commands/advise.ts";
import { agentCommand } from "./commands/agent.ts";
import { applyCommand } from "./commands/apply.ts";
import { auditCommand } from "./commands/audit.ts";
import { authCommand } from "./commands/auth.ts";
import { backupCommand } from "./commands/backup.ts";
import { clusterCommand } from "./commands/cluster.ts";
import { configCommand } from "./commands/config.ts";
import { completeCommand, completionCommand } from "./commands/completion.ts";
import { consoleCommand } from "./commands/console.ts";
import { contextCommand } from "./commands/context.ts";
import { deadLetterCommand } from "./commands/dead-letter.ts";
import { flagCommand } from "./commands/flag.ts";
import { loginCommand, logoutCommand } from "./commands/login.ts";
import { messageCommand } from "./commands/message.ts";
import { migrateCommand } from "./commands/migrate.ts";
import { namespaceCommand } from "./commands/namespace.ts";
import { healthCommand, nodeCommand } from "./commands/node.ts";
import { rolloutCommand } from "./commands/rollout.ts";
import { scheduleCommand } from "./commands/schedule.ts";
import { secretCommand } from "./commands/secret.ts";
import { stateCommand } from "./commands/state.ts";
import { supervisorCommand } from "./commands/supervisor.ts";
import { supportCommand } from "./commands/support.ts";
import { taskCommand } from "./commands/task.ts";
import { tlsCommand } from "./commands/tls.ts";
import { topCommand } from "./commands/top.ts";
import { versionCommand } from "./commands/version.ts";
import { withConnection } from "./connection.ts";
import { OUTPUTS, outputFormat, TABLE } from "./output-format.ts";
import { writeError, writeOut } from "./terminal.ts";

const HELP_WIDTH = 100;

class Program extends Command {
  /** Joins `--version` of `actor pin` with its value. Otherwise it would count as the program's own option. */
  override parseOptions(args: string[]): ParseOptionsResult {
    const at = args.indexOf("--version");
    if (at < 0 || args[args.indexOf("actor") + 1] !== "pin") return super.parseOptions(args);
    return super.parseOptions(args.toSpliced(at, 2, `--version=${args[at + 1] ?? ""}`));
  }
}

export function createProgram(showGlobalOptions = true): Command {
  const program = new Program("caxton")
    .description("Caxton runs durable WebAssembly agents.")
    .version(VERSION, "-V, --version", "version of this program")
    .hook("preAction", warnOfDeprecatedArguments);
  withConnection(program)
    .addOption(
      new Option("-o, --output <format>", `output format: ${OUTPUTS}`)
        .argParser(outputFormat)
        .default(TABLE, TABLE.kind),
    )
    .option("--no-color", "print no colours; same as NO_COLOR")
    // These run in their own processes, because the command line imports no code of the server.
    .command("server", "start a node", { executableFile: entryFile("server") })
    .command(
      "demo",
      "count words on a node that it kills half-way; 'caxton demo --help' lists the options",
      {
        executableFile: entryFile("demo"),
      },
    )
    .command("storage", "copy or repartition stored data while no node uses it", {
      executableFile: entryFile("storage"),
    })
    .addHelpText("after", `\n${exitCodeHelp()}`);
  for (const command of [
    agentCommand(),
    applyCommand(),
    rolloutCommand(),
    messageCommand(),
    actorCommand(),
    stateCommand(),
    deadLetterCommand(),
    scheduleCommand(),
    taskCommand(),
    flagCommand(),
    supervisorCommand(),
    nodeCommand(),
    clusterCommand(),
    namespaceCommand(),
    loginCommand(),
    logoutCommand(),
    contextCommand(),
    authCommand(),
    tlsCommand(),
    auditCommand(),
    secretCommand(),
    backupCommand(),
    configCommand(),
    topCommand(),
    consoleCommand(),
    adviseCommand(),
    supportCommand(),
    migrateCommand(),
    healthCommand(),
    completionCommand(),
    versionCommand(),
  ]) {
    program.addCommand(command);
  }
  program.addCommand(completeCommand(program), { hidden: true });
  everyCommand(program, (command) => {
    command
      .configureHelp({ helpWidth: HELP_WIDTH, showGlobalOptions, optionDescription })
      .configureOutput({ writeOut, writeErr: writeError, outputError })
      .showHelpAfterError("(--help lists commands and options)")
      .exitOverride((error) => process.exit(error.exitCode === 0 ? EXIT.ok : EXIT.usage));
  });
  return program;
}

/** Leaves out the list of excess arguments, which may have a secret. */
function outputError(text: string, write: (text: string) => void): void {
  write(text.replace(/^(error: too many arguments.*? but got \d+): .*/s, "$1.\n"));
}

function everyCommand(command: Command, apply: (command: Command) => void): void {
  apply(command);
  for (const inner of command.commands) everyCommand(inner, apply);
}

/** Returns the description of an option with its default value. Leaves out a default value that is empty or false. */
function optionDescription(option: Option): string {
  const byDefault = option.defaultValue as unknown;
  const isEmpty =
    byDefault === false ||
    byDefault === "" ||
    (typeof byDefault === "object" && Object.keys(byDefault ?? {}).length === 0);
  return isEmpty ? option.description : new Help().optionDescription(option);
}

function exitCodeHelp(): string {
  const rows = (Object.keys(EXIT) as ExitName[]).map(
    (name) => `  ${String(EXIT[name]).padEnd(4)} ${EXIT_TEXT[name]}`,
  );
  return ["Exit codes:", ...rows].join("\n");
}
