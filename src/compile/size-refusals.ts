/** Errors for deployments that are too large for the node. Each error lists all limits that must be raised. */
import type { NodeLimits } from "../base/config/config-schema.ts";
import { namedMemoryPages } from "../base/config/named-limits.ts";
import { CaxtonError } from "../base/errors.ts";
import { sizeAdvice, type Upload } from "../base/size-advice.ts";
import type { DeployRequest, DeploySource } from "../actors/contract/index.ts";
import type { BuildOutcome } from "./pipeline/build.ts";

type Uploaded = Pick<DeployRequest, "source" | "manifest">;

export function sourceBytes(source: DeploySource): number {
  if (source.kind === "module") return source.bytes.length;
  let bytes = 0;
  for (const [path, text] of source.files) bytes += path.length + Buffer.byteLength(text);
  for (const [path, content] of source.dataFiles ?? []) bytes += path.length + content.length;
  return bytes;
}

/** Throws MODULE_TOO_LARGE. The API calls this before a deployment waits for its build. */
export function checkSourceBytes(request: Uploaded, limits: NodeLimits): void {
  if (sourceBytes(request.source) <= limits.moduleBytesMax) return;
  const upload = uploadOf(request, limits);
  const text = `The module or bundle has ${upload.bytes} bytes; limits.moduleBytesMax is ${limits.moduleBytesMax}.`;
  throw new CaxtonError("MODULE_TOO_LARGE", text, { findings: sizeAdvice(upload, limits) });
}

export function buildRefusal(
  request: Uploaded,
  limits: NodeLimits,
  { code, findings }: BuildOutcome & { kind: "refused" },
): CaxtonError {
  const isNamed = (setting: keyof NodeLimits): boolean =>
    findings.some(({ message }) => message.includes(`limits.${setting}`));
  // A killed build does not show how much it would have needed, so this advises at least four times the limit that it hit.
  const least = {
    ...(isNamed("buildCpuMsMax") && { buildCpuMsMax: 4 * limits.buildCpuMsMax }),
    ...(isNamed("buildMemoryBytesMax") && { buildMemoryBytesMax: 4 * limits.buildMemoryBytesMax }),
  };
  const isOfSize = isNamed("bundleBytesMax") || Object.keys(least).length > 0;
  const advice = isOfSize ? sizeAdvice(uploadOf(request, limits), limits, least) : [];
  return new CaxtonError(code, undefined, { findings: [...findings, ...advice] });
}

function uploadOf({ source, manifest }: Uploaded, limits: NodeLimits): Upload {
  const isScript = source.kind === "source" && source.language !== "assemblyscript";
  const isReadable = manifest.length <= limits.manifestBytesMax;
  const namedPages = isReadable ? namedMemoryPages(manifest) : undefined;
  return { bytes: sourceBytes(source), isScript, namedPages };
}
