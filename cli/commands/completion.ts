import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Argument, Command } from "commander";
import { outputWritten } from "../../src/base/output-written.ts";
import { asset } from "../../src/base/assets.ts";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { printableCell } from "../../src/base/printable.ts";
import { type Candidate, completionOf, type NameSource } from "../completion.ts";
import { connectTo, type ConnectionOptions } from "../connection.ts";
import { writeOut } from "../terminal.ts";

const SHELLS = ["bash", "zsh", "fish"];
const SCRIPTS = asset("cli/shells");
/** Timeout for reading names from the server. It is short, because the user waits for the completion. */
const NAMES_TIMEOUT_MS = 500;
const NAMES_MAX = 1000;

const INSTALLING = `
Load it in the shell's start-up file:
  bash   eval "$(caxton completion bash)"                 in ~/.bashrc
  zsh    eval "$(caxton completion zsh)"                  in ~/.zshrc, after compinit
  fish   caxton completion fish | source                  in ~/.config/fish/config.fish`;

export function completionCommand(): Command {
  return new Command("completion")
    .description("print a script that lets a shell complete commands, options and names")
    .addArgument(new Argument("<shell>", "the shell").choices(SHELLS))
    .addHelpText("after", INSTALLING)
    .action((shell: string) => {
      writeOut(readFileSync(join(SCRIPTS, `caxton.${shell}`)));
    });
}

/**
 * Creates the hidden command that the completion scripts call. If the server can't be reached, the command prints no
 * names and does not fail.
 */
export function completeCommand(program: Command): Command {
  return new Command("__complete").argument("[words...]").action(async (words: string[]) => {
    const { candidates, source, options } = completionOf(program, words);
    const common = { ...program.opts<ConnectionOptions>(), ...Object.fromEntries(options) };
    const names = source === undefined ? [] : await namesFrom(common, source);
    const at = words.at(-1) ?? "";
    // Leaves out names that need escapes, because the shell would insert the escapes as they are.
    const matching = names.filter(
      ({ word }) => word.startsWith(at) && printableCell(word) === word,
    );
    const lines = [...candidates, ...matching].map(
      ({ word, description }) => `${word}\t${printableCell(description)}\n`,
    );
    writeOut(lines.join(""));
    await outputWritten();
    // Ends the process explicitly, because idle connections would keep the process alive.
    process.exit();
  });
}

function namesFrom(options: ConnectionOptions, source: NameSource): Promise<Candidate[]> {
  return connectTo(options, NAMES_TIMEOUT_MS)
    .then(NAMES[source])
    .catch(() => []);
}

const NAMES: Readonly<Record<NameSource, (client: CaxtonClient) => Promise<Candidate[]>>> = {
  actors: async ({ actors }) => {
    const page = await actors.listActors({ pageSize: NAMES_MAX });
    return page.actors.map(({ address }) => ({ word: address, description: "actor" }));
  },
  agents: async ({ agents }) => {
    const answer = await agents.listAgents({});
    return answer.agents.map(({ namespace, name, manifest }) => ({
      word: namespace === "default" ? name : `${namespace}/${name}`,
      description: manifest?.description ?? "",
    }));
  },
  "dead-letters": async ({ deadLetters }) => {
    const page = await deadLetters.listDeadLetters({ pageSize: NAMES_MAX });
    return page.deadLetters.map(({ id, reason }) => ({ word: id, description: reason }));
  },
  namespaces: async ({ agents }) => {
    const answer = await agents.listAgents({});
    const known = new Set(answer.agents.map(({ namespace }) => namespace));
    return [...known].map((word) => ({ word, description: "namespace" }));
  },
  nodes: async ({ cluster }) => {
    const { cluster: status } = await cluster.getCluster({});
    return status!.nodes.map(({ id }) => ({ word: id, description: "node" }));
  },
  queues: async ({ tasks }) => {
    const { queues } = await tasks.listQueues({});
    return queues.map(({ namespace, name }) => ({
      word: namespace === "default" ? name : `${namespace}/${name}`,
      description: "queue",
    }));
  },
  schedules: async ({ schedules }) => {
    const answer = await schedules.listSchedules({});
    return answer.schedules.map(({ namespace, agent, name, cron }) => ({
      word: namespace === "default" ? `${agent}/${name}` : `${namespace}/${agent}/${name}`,
      description: cron,
    }));
  },
};
