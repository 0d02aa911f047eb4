/** Names the packages that can't work in an agent, with the reason and what to use instead. */
import { IN_A_TASK } from "../../src/base/bundling/other-ways.ts";
import { PACKAGE_HINT } from "../../src/base/bundling/outside-packages.ts";

const OR_OUTSIDE = `Or run that code ${IN_A_TASK}.`;
const OVER_HTTP = "Call the service's HTTP API with httpx.AsyncClient or ctx.fetch.";
const STORE = `Keep the data in variables or ctx.state. ${OR_OUTSIDE}`;
const MODELS = "Call a model over HTTP, for example with AsyncOpenAI.";

function table(rows: readonly (readonly [names: string, advice: string])[]): Map<string, string> {
  return new Map(rows.flatMap(([names, advice]) => names.split(" ").map((name) => [name, advice])));
}

/** These fail at their import, so none of their files is sent, whichever module imports them. */
export const COMPILED_PACKAGES = table([
  [
    "numpy scipy",
    `Use lists with math and statistics: math.sumprod is a dot product. ${OR_OUTSIDE}`,
  ],
  ["pandas polars pyarrow", `Use csv and lists of dicts. ${OR_OUTSIDE}`],
  [
    "tiktoken tokenizers",
    "Read the tokens from the usage in the model's response, or estimate them as len(text) // 4.",
  ],
  ["torch tensorflow jax onnxruntime sklearn", MODELS],
  ["faiss", "Call a vector database over HTTP, or compare few vectors with math.sumprod."],
  ["matplotlib PIL cv2", PACKAGE_HINT],
  ["grpc", OVER_HTTP],
  ["orjson ujson", "Use json, or pydantic."],
  ["regex", "Use re."],
]);

/** These can be imported, and other packages do so without using them. So only an import by the author is refused. */
const NEEDING_SOCKETS = table([
  ["requests aiohttp", "Use httpx.AsyncClient, which works alike, or ctx.fetch."],
  ["boto3", OVER_HTTP],
  ["redis pymongo psycopg psycopg2 asyncpg pymysql", STORE],
  ["pg8000 aiomysql valkey motor", STORE],
  ["paramiko pika aio_pika aiosmtplib", PACKAGE_HINT],
]);
const NEEDING_PROCESSES = table([
  ["playwright selenium pexpect", PACKAGE_HINT],
  ["celery apscheduler", "Use ctx.send, asyncio.sleep, or spec.schedules in the manifest."],
]);

export interface Obstacle {
  readonly reason: string;
  readonly advice: string;
}

/** Explains compiled code. `path` ends with `.so`. */
export function compiledCode(path: string): Obstacle {
  const module = path.replace(/\.so$/, "").replaceAll("/", ".");
  const advice = COMPILED_PACKAGES.get(module);
  const reason = `${module} ${advice === undefined ? "is" : "has"} compiled code, which an agent can't load`;
  return { reason, advice: advice ?? `Take a package in pure Python. ${OR_OUTSIDE}` };
}

/** Returns why authors can't use the package with this name, whether it is installed or not. */
export function knownObstacle(top: string): Obstacle | undefined {
  if (COMPILED_PACKAGES.has(top)) return compiledCode(`${top}.so`);
  const [sockets, processes] = [NEEDING_SOCKETS.get(top), NEEDING_PROCESSES.get(top)];
  const advice = sockets ?? processes;
  const needs = sockets === undefined ? "threads or processes" : "sockets";
  return advice === undefined
    ? undefined
    : { reason: `${top} needs ${needs}, which an agent does not have`, advice };
}

/** Like `knownObstacle`, but also for standard modules whose import succeeds. They are no reason for a refusal. */
export function likelyObstacle(top: string): Obstacle | undefined {
  if (top !== "subprocess" && top !== "multiprocessing") return knownObstacle(top);
  return { reason: `${top} needs processes, which an agent does not have`, advice: PACKAGE_HINT };
}
