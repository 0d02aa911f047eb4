/** Converts an exception of a program to the reason of a failed turn. */
import { IN_A_TASK } from "../../../base/bundling/other-ways.ts";
import { PACKAGE_IN_PATH, packageObstacle } from "../../../base/bundling/outside-packages.ts";

const FRAMES_MAX = 10;
const TEXT_LENGTH_MAX = 2000;

/** Globals of Node.js and browsers that agents don't have, with a hint for each. */
const ABSENT: Readonly<Record<string, string>> = {
  process: "use ctx.config for settings",
  require: "use import; npm packages are bundled when the agent is deployed",
  XMLHttpRequest: "use fetch",
  __dirname: "an agent has no files",
  __filename: "an agent has no files",
};

/** Matches a hint that `hinted` has added to an error message, if the first stack frame after it is in an npm package. */
const HINT_IN_PACKAGE = new RegExp(
  String.raw`\((\w+) is not there: [^\n]{1,100}\)(?=\n +at [^\n]*${PACKAGE_IN_PATH.source})`,
);

/** Replaces the hint for a missing global if a package has used it, since authors can't edit that code. `trace` must already be source-mapped. */
export function blamePackage(trace: string): string {
  return trace.replace(HINT_IN_PACKAGE, (_, global: string, name: string) => {
    // A package that can never work fails on a missing global first, so the hint for that global would mislead.
    const obstacle = packageObstacle(name);
    return obstacle === undefined
      ? `(the package ${name} needs ${global}, which an agent does not have: pass it its settings as options, or use a package that runs in browsers)`
      : `(the package ${name} ${obstacle}: run that code ${IN_A_TASK})`;
  });
}

export function describeFailure(message: string | undefined, stack: string | undefined): string {
  const text = hinted(message ?? "an exception without text").slice(0, TEXT_LENGTH_MAX);
  const frames = (stack ?? "").split("\n").filter((line) => line.trim().startsWith("at "));
  return [text, ...frames.slice(0, FRAMES_MAX).map((line) => `    ${line.trim()}`)].join("\n");
}

function hinted(message: string): string {
  if (message === "InternalError: out of memory") return `${message} (see limits.memoryPagesMax)`;
  // QuickJS throws null if there is no memory for an exception.
  if (message === "null") return `${message} (or out of memory: see limits.memoryPagesMax)`;
  const name = /^ReferenceError: '?(\w+)'? is not defined/.exec(message)?.[1];
  if (name === undefined || !Object.hasOwn(ABSENT, name)) return message;
  return `${message} (${name} is not there: ${ABSENT[name]!})`;
}
