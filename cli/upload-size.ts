/** Refuses an upload that the node would refuse for its size, before it is sent. */
import type { CaxtonClient } from "../sdk/client-ts/index.ts";
import { CaxtonError } from "../src/base/errors.ts";
import { SIZE_SETTINGS, sizeAdvice, type SizeLimits } from "../src/base/size-advice.ts";
import type { DeployAgentRequest } from "../src/gen/caxton/v1/agent.ts";
import { note } from "./output.ts";

/** Size below which an upload is quick, and reaches the node's own check whatever its limits are. */
const SMALL_BYTES = 1_000_000;
const SLOW_BYTES = 8_000_000;

export async function checkUploadSize(
  client: CaxtonClient,
  { source, manifest = "" }: Partial<DeployAgentRequest>,
): Promise<void> {
  const bytes = bytesOf(source);
  if (bytes < SMALL_BYTES) return;
  const limits = await limitsOf(client);
  if (limits !== undefined && bytes > limits.moduleBytesMax) {
    const isScript = source?.$case === "bundle" && source.value.language !== "assemblyscript";
    const text = `The module or bundle has ${bytes} bytes; limits.moduleBytesMax is ${limits.moduleBytesMax}.`;
    const { namedMemoryPages } = await import("../src/base/config/named-limits.ts");
    const findings = sizeAdvice(
      { bytes, isScript, namedPages: namedMemoryPages(manifest) },
      limits,
    );
    throw new CaxtonError("MODULE_TOO_LARGE", text, { findings });
  }
  if (bytes >= SLOW_BYTES) note(`building ${Math.round(bytes / 1e6)} MB, which can take a minute`);
}

function bytesOf(source: DeployAgentRequest["source"]): number {
  if (source?.$case !== "bundle") return source?.value.length ?? 0;
  const { files, dataFiles } = source.value;
  return Object.entries<string | Uint8Array>({ ...dataFiles?.files, ...files }).reduce(
    (sum, [path, text]) => sum + path.length + Buffer.byteLength(text),
    0,
  );
}

/** Resolves with undefined if the caller may not read the settings. The deployment reports all other failures. */
async function limitsOf(client: CaxtonClient): Promise<SizeLimits | undefined> {
  const answer = await client.node.getConfig({}).catch(() => undefined);
  if (answer === undefined) return undefined;
  const values = new Map(answer.settings.map(({ key, value }) => [key, Number(value)]));
  const entries = SIZE_SETTINGS.map((name) => [name, values.get(`limits.${name}`)]);
  return Object.fromEntries(entries) as SizeLimits;
}
