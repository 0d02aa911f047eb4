/** `util.parseArgs` of Node.js, for agents whose messages are commands. Without `tokens`. */

interface Option {
  readonly type: "boolean" | "string";
  readonly short?: string;
  readonly multiple?: boolean;
  readonly default?: Value;
}
type Value = string | boolean | (string | boolean)[];

export interface ParseArgsConfig {
  readonly args?: readonly string[];
  readonly options?: Readonly<Record<string, Option>>;
  readonly strict?: boolean;
  readonly allowPositionals?: boolean;
  readonly allowNegative?: boolean;
}

function refuse(code: string, message: string): never {
  throw Object.assign(new TypeError(message), { code: `ERR_PARSE_ARGS_${code}` });
}

export function parseArgs(config: ParseArgsConfig = {}): {
  values: Record<string, Value>;
  positionals: string[];
} {
  const { args = [], options = {}, strict = true, allowNegative = false } = config;
  const { allowPositionals = !strict } = config;
  const values = Object.create(null) as Record<string, Value>;
  const positionals: string[] = [];
  const rest = [...args];

  const set = (given: string, shown: string, text: string | undefined): void => {
    const isNegative = allowNegative && given.startsWith("no-") && !Object.hasOwn(options, given);
    const name = isNegative ? given.slice(3) : given;
    const option = Object.hasOwn(options, name) ? options[name] : undefined;
    if (option === undefined && strict) refuse("UNKNOWN_OPTION", `Unknown option '${shown}'`);
    let value: string | boolean = text ?? !isNegative;
    if (option?.type === "string" && text === undefined) {
      const next = rest[0];
      if (next !== undefined && (!strict || !/^-./.test(next))) value = rest.shift()!;
      else if (strict) refuse("INVALID_OPTION_VALUE", `Option '${shown} <value>' argument missing`);
    } else if (option?.type === "boolean" && text !== undefined && strict) {
      refuse("INVALID_OPTION_VALUE", `Option '${shown}' does not take an argument`);
    }
    const before = values[name];
    if (option?.multiple !== true) values[name] = value;
    else if (Array.isArray(before)) before.push(value);
    else values[name] = [value];
  };

  while (rest.length > 0) {
    const arg = rest.shift()!;
    if (arg === "--") {
      for (const positional of rest.splice(0)) positionals.push(positional);
    } else if (arg.startsWith("--")) {
      const [, name = arg.slice(2), text] = /^--([^=]+)(?:=([^]*))?$/.exec(arg) ?? [];
      set(name, `--${name}`, text);
    } else if (/^-./.test(arg)) {
      // `-ab` means `-a -b`, or `-a b` if `a` has a value.
      const letter = arg[1]!;
      const found = Object.keys(options).find((name) => options[name]!.short === letter) ?? letter;
      const more = arg.slice(2);
      const hasText = more !== "" && options[found]?.type === "string";
      if (more !== "" && !hasText) rest.unshift(`-${more}`);
      set(found, `-${letter}`, hasText ? more : undefined);
    } else {
      if (!allowPositionals) {
        refuse(
          "UNEXPECTED_POSITIONAL",
          `Unexpected argument '${arg}'. This command does not take positional arguments`,
        );
      }
      positionals.push(arg);
    }
  }
  for (const [name, option] of Object.entries(options)) {
    if (option.default !== undefined) values[name] ??= option.default;
  }
  return { values, positionals };
}
