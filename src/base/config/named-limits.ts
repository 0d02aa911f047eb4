/** Tells a limit that an author has written from its default, which a compiled manifest can't. */
import { quantityOf } from "../quantities/amounts.ts";
import { parseMapping } from "./schema.ts";

function writtenLimits(manifest: string): Record<string, unknown> {
  const parsed = parseMapping(manifest);
  const spec = parsed.ok ? parsed.value["spec"] : undefined;
  return (spec as { limits?: Record<string, unknown> } | undefined)?.limits ?? {};
}

export function namesLimit(manifest: string, key: string): boolean {
  return writtenLimits(manifest)[key] !== undefined;
}

/** Returns whether the manifest leaves memory and fuel to the node. */
export function unnamedLimits(manifest: string): Record<"choosesMemory" | "choosesFuel", boolean> {
  const { memoryPagesMax, fuelPerMessage, turnTimeoutMs } = writtenLimits(manifest);
  return {
    choosesMemory: memoryPagesMax === undefined,
    choosesFuel: (fuelPerMessage ?? turnTimeoutMs) === undefined,
  };
}

/** Returns `spec.limits.memoryPagesMax` if the manifest has it. The caller limits the size of the text. */
export function namedMemoryPages(manifest: string): number | undefined {
  const written = writtenLimits(manifest)["memoryPagesMax"];
  const pages = typeof written === "string" ? quantityOf("memoryPagesMax")!.read(written) : written;
  return typeof pages === "number" ? pages : undefined;
}
