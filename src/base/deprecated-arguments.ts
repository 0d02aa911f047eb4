/** Warns of deprecated commands, flags and values of flags. All programs of Caxton use it as a `preAction` hook. */
import type { Command } from "commander";
import { deprecationOf, warnOnce } from "./deprecations.ts";

export function warnOfDeprecatedArguments(_program: Command, action: Command): void {
  for (const name of namesUsed(action)) {
    const deprecation = deprecationOf("command line", name);
    if (deprecation !== undefined) warnOnce(deprecation);
  }
}

/** Returns the names of a command, of its parents, and of the flags and values that the user has given to them. */
function namesUsed(command: Command | null): string[] {
  if (command === null) return [];
  const flags = command.options.flatMap((option) => {
    const key = option.attributeName();
    if (!["cli", "env"].includes(command.getOptionValueSource(key) ?? "")) return [];
    const flag = `${pathOf(command)} ${option.long ?? option.flags}`;
    const values = [command.getOptionValue(key) as unknown].flat();
    return [flag, ...values.flatMap((each) => (typeof each === "string" ? `${flag} ${each}` : []))];
  });
  return [...namesUsed(command.parent), pathOf(command), ...flags];
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}
