/**
 * The client libraries under test. A language needs one row, and a folder drivers/LIBRARY with its driver and `install.sh`.
 *
 * `install` makes a folder outside the checkout. It gets a copy of drivers/LIBRARY, the output of
 * sdk/client-LIBRARY/package.sh in `packages`, and each code block of the library's README that is marked `file=PATH`.
 * `install.sh` runs there, installs the package as a user would, and builds the driver and the example. It may keep
 * downloads in the folder that the variable CACHE names.
 */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";

export interface Language {
  /** Lower-case letters and hyphens, because it becomes a part of addresses. */
  readonly name: string;
  readonly library: string;
  /** Command that starts the driver in the installed folder. */
  readonly driver: readonly string[];
  /**
   * A file of the README, and the command that runs it. It gets CAXTON_ENDPOINT, CAXTON_TOKEN and CAXTON_CA_FILE of a cluster
   * with the agent default/counter, whose actors reply with the number of their messages. It must print the next `text` block.
   */
  readonly example: readonly [file: string, command: readonly string[]];
  /**
   * Command that runs the README's program for the queue default/shout. It gets CAXTON_ENDPOINT of a server without TLS or
   * tokens. It must return its input in capitals, and end at SIGINT.
   */
  readonly taskExample: readonly string[];
  /** Command that tests what only this library has. It gets the variables of the example. */
  readonly ownTests?: readonly string[];
}

/** Without the variable, gRPC logs each lost connection. */
const PYTHON = ["env", "GRPC_VERBOSITY=ERROR", "venv/bin/python", "-W", "error"];

/** The optimizing compiler takes more time than it saves in so short a run. */
const JAVA = [
  "java",
  "-XX:TieredStopAtLevel=1",
  "--enable-native-access=ALL-UNNAMED",
  "-cp",
  ".:target/dependency/*",
];

const ALL: readonly Language[] = [
  {
    name: "typescript",
    library: "ts",
    driver: [process.execPath, "main.js"],
    example: ["example.mjs", [process.execPath, "example.mjs"]],
    taskExample: [process.execPath, "shout.mjs"],
  },
  {
    name: "python",
    library: "python",
    driver: [...PYTHON, "threads.py"],
    example: ["example.py", ["venv/bin/python", "example.py"]],
    taskExample: [...PYTHON, "shout.py"],
    ownTests: ["venv/bin/python", "habits.py"],
  },
  {
    name: "python-asyncio",
    library: "python",
    driver: [...PYTHON, "tasks.py"],
    example: ["example_asyncio.py", ["venv/bin/python", "example_asyncio.py"]],
    taskExample: [...PYTHON, "shout_asyncio.py"],
  },
  {
    name: "go",
    library: "go",
    driver: ["bin/shop"],
    example: ["example/main.go", ["bin/example"]],
    taskExample: ["bin/shout"],
  },
  {
    name: "java",
    library: "java",
    driver: [...JAVA, "shop.Driver"],
    example: ["Example.java", [...JAVA, "Example"]],
    taskExample: [...JAVA, "Shout"],
  },
];

/** The variable CLIENTS chooses some of them: CLIENTS=typescript,go. */
export const LANGUAGES = ALL.filter(
  ({ name }) => process.env["CLIENTS"]?.split(",").includes(name) ?? true,
);

const ROOT = join(import.meta.dirname, "../..");

export const run = promisify(execFile);

export async function install(library: string, folder: string): Promise<void> {
  cpSync(join(import.meta.dirname, "drivers", library), folder, { recursive: true });
  for (const { file, text } of blocksOf(library)) {
    if (file === undefined) continue;
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
  }
  const env = { ...process.env, CACHE: join(ROOT, ".cache") };
  try {
    await run("sh", [join(ROOT, `sdk/client-${library}/package.sh`), join(folder, "packages")]);
    await run("sh", ["install.sh"], { cwd: folder, env });
  } catch (error) {
    // Some build tools report their errors on standard output.
    throw new Error(`${String(error)}\n${(error as { stdout: string }).stdout}`, { cause: error });
  }
}

/** Returns the output that the README shows for the example. */
export function outputOfExample({ library, example: [file] }: Language): string {
  const blocks = blocksOf(library);
  const at = blocks.findIndex((block) => block.file === file);
  return blocks.slice(at).find(({ kind }) => kind === "text")!.text;
}

function blocksOf(library: string) {
  const readme = readFileSync(join(ROOT, `sdk/client-${library}/README.md`), "utf8");
  const blocks = readme.matchAll(/^```(\w+)(?: file=(\S+))?\n(.*?)^```$/gms);
  return [...blocks].map(([, kind, file, text]) => ({ kind, file, text: text! }));
}
