/** Chooses a language model, and deploys agents that may call it. The example `research` uses this too. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { typeScriptIn } from "../wordcount/api.ts";
import type { NodePlace } from "../wordcount/node-process.ts";
import { say } from "../wordcount/program.ts";

export interface Model {
  /** Base URL of a server that speaks the protocol of OpenAI. */
  readonly url: string;
  readonly name: string;
  readonly key: string;
}

export const MODEL_HELP = `  OPENAI_API_KEY   key of the model. Without it, a small program stands in for the model.
  OPENAI_BASE_URL  another server that speaks the protocol of OpenAI
  OPENAI_MODEL     name of the model (default: gpt-5-mini)
`;

/** `startStandIn` resolves with a base URL. */
export async function chooseModel(startStandIn: () => Promise<string>): Promise<Model> {
  const { OPENAI_API_KEY: key = "none", OPENAI_BASE_URL: url } = process.env;
  const name = process.env["OPENAI_MODEL"] ?? "gpt-5-mini";
  if (url !== undefined) return { url, name, key };
  if (key !== "none") return { url: "https://api.openai.com/v1", name, key };
  say("There is no OPENAI_API_KEY, so a small program stands in for the model.\n");
  return { url: await startStandIn(), name: "stand-in", key };
}

/** Returns what a node needs to call the model. */
export function modelPlace({ url, key }: Model): Required<Pick<NodePlace, "settings" | "env">> {
  const { hostname } = new URL(url);
  const isHere = hostname === "127.0.0.1" || hostname === "localhost";
  return {
    settings: isHere ? { "egress.allowedAddresses": "127.0.0.1" } : {},
    env: { CAXTON_SECRET_MODEL: key },
  };
}

/** Returns what an agent's manifest needs to call the model. */
export function modelSpec({ url, name }: Model): object {
  return {
    config: { url, model: name },
    egress: [
      {
        host: new URL(url).origin,
        methods: ["POST"],
        headers: { authorization: "Bearer {{secrets.model}}" },
        // After a crash, the question is asked again. That costs a little and harms nobody.
        idempotent: true,
      },
    ],
  };
}

/** `spec` is added to that of the folder's manifest. */
export async function deployFolder(
  caxton: CaxtonClient,
  folder: string,
  { spec = {}, resetMemory = false }: { spec?: object; resetMemory?: boolean } = {},
): Promise<void> {
  const { metadata, spec: own } = parse(
    readFileSync(join(folder, "agent.yaml"), "utf8"),
  ) as Manifest;
  const manifest = { apiVersion: "caxton/v1", kind: "Agent", metadata, spec: { ...own, ...spec } };
  const source = typeScriptIn(folder);
  await caxton.deploy({ manifest: stringify(manifest), source, resetMemory });
}

interface Manifest {
  readonly metadata: object;
  readonly spec?: object;
}
