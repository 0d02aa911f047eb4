/** Finds the words that can complete a command line. */
import type { Argument, Command, Option } from "commander";

export interface Candidate {
  readonly word: string;
  readonly description: string;
}

/** Kinds of names that are read from the server. */
export type NameSource =
  | "actors"
  | "agents"
  | "dead-letters"
  | "namespaces"
  | "nodes"
  | "queues"
  | "schedules";

export interface Completion {
  readonly candidates: readonly Candidate[];
  readonly source: NameSource | undefined;
  /** Values of the options before the cursor, by option name. */
  readonly options: ReadonlyMap<string, string>;
}

/** Kinds of names that complete options and arguments. The keys are the names of the options and arguments. */
const SOURCES: Readonly<Record<string, NameSource>> = {
  "--to": "actors",
  "--address": "actors",
  "--agent": "agents",
  "--namespace": "namespaces",
  address: "actors",
  agent: "agents",
  node: "nodes",
  queue: "queues",
  schedule: "schedules",
  "dead-letter id": "dead-letters",
};

/**
 * Returns the completions of the last word in `words`. This word is at the cursor and may be empty. `words` does not
 * contain the program's name.
 */
export function completionOf(program: Command, words: readonly string[]): Completion {
  const options = new Map<string, string>();
  let command = program;
  let position = 0;
  let open: Option | undefined;
  for (const word of words.slice(0, -1)) {
    if (open !== undefined) {
      options.set(open.attributeName(), word);
      open = undefined;
    } else if (word.startsWith("-")) {
      const option = optionsOf(command).find(({ short, long }) => word === short || word === long);
      open = option?.required === true ? option : undefined;
    } else {
      const inner = command.commands.find((known) => known.name() === word);
      command = inner ?? command;
      position = inner === undefined ? position + 1 : 0;
    }
  }
  const at = words.at(-1) ?? "";
  const { candidates, source } = possible(command, position, open, at);
  const matching = candidates.filter(({ word }) => word.startsWith(at));
  return { candidates: matching, source, options };
}

function possible(
  command: Command,
  position: number,
  open: Option | undefined,
  at: string,
): Pick<Completion, "candidates" | "source"> {
  if (open !== undefined) {
    return { candidates: choices(open), source: SOURCES[open.long ?? ""] };
  }
  if (at.startsWith("-")) {
    const candidates = optionsOf(command).map(({ long, short, description }) => ({
      word: long ?? short ?? "",
      description,
    }));
    return { candidates, source: undefined };
  }
  const argument = command.registeredArguments[position];
  if (argument === undefined) return { candidates: subcommands(command), source: undefined };
  const name = argument.name();
  const source = SOURCES[name] ?? SOURCES[`${command.parent?.name() ?? ""} ${name}`];
  return { candidates: choices(argument), source };
}

function choices({ argChoices, description }: Option | Argument): Candidate[] {
  return (argChoices ?? []).map((word) => ({ word, description }));
}

function subcommands(command: Command): Candidate[] {
  const visible = command.createHelp().visibleCommands(command);
  return visible.map((inner) => ({
    word: inner.name(),
    description: inner.summary() || inner.description(),
  }));
}

function optionsOf(command: Command): Option[] {
  const help = command.createHelp();
  help.showGlobalOptions = true;
  return [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
}
