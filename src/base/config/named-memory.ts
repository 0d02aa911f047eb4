/** Tells a limit that an author has written from its default, which a compiled manifest can't. */
import { quantityOf } from "../quantities/amounts.ts";
import { parseMapping } from "./schema.ts";

/** Returns `spec.limits.memoryPagesMax` if the manifest has it. The caller limits the size of the text. */
export function namedMemoryPages(manifest: string): number | undefined {
  const parsed = parseMapping(manifest);
  const spec = parsed.ok ? parsed.value["spec"] : undefined;
  const written = (spec as { limits?: Record<string, unknown> } | undefined)?.limits?.[
    "memoryPagesMax"
  ];
  const pages = typeof written === "string" ? quantityOf("memoryPagesMax")!.read(written) : written;
  return typeof pages === "number" ? pages : undefined;
}
