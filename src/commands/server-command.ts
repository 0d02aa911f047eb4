/** The command line of the server's process. */
import { type Command, Option } from "commander";
import { VERSION } from "../base/version.ts";
import { type ConfigOptions, createProgram, withConfig } from "./program.ts";

export interface ServerOptions extends ConfigOptions {
  readonly storage?: string;
  readonly insecure?: boolean;
  readonly portsFile?: string;
  readonly stopOnEof?: boolean;
  readonly inContainer?: boolean;
  readonly daemon?: boolean;
}

export function serverCommand(): Command {
  const command = createProgram("caxton server").description(
    "Start a node and run it until it gets SIGTERM or SIGINT.",
  );
  return withConfig(
    command,
    "configuration file, YAML; docs/reference/configuration.md lists the settings",
  )
    .addOption(
      new Option(
        "--storage <engine>",
        "storage engine; same as --set storage.engine=<engine>",
      ).choices(["embedded", "jetstream"]),
    )
    .option(
      "--insecure",
      "allow other machines to connect without TLS, and without a token if there is none",
    )
    .option(
      "--ports-file <file>",
      "write the open ports to this file as JSON when the node is ready",
    )
    .option("--stop-on-eof", "stop when standard input ends, together with the parent process")
    // Passed by deploy/container/caxton.sh.
    .addOption(new Option("--in-container").hideHelp())
    // Accepts --daemon only to refuse it with an explanation.
    .addOption(new Option("--daemon").hideHelp())
    .version(VERSION);
}
