/**
 * Chooses the calls of an interpreter that count fuel and call depth. An interpreter spends its time in small functions, and would
 * run a fifth slower if each of them counted.
 *
 * 1. Every cycle of calls has a counted call, so all recursion uses up fuel and call depth.
 * 2. Between two counted calls lie frames of at most UNCOUNTED_DEPTH_MAX and the main loop. So the limit of the call depth also limits the stack.
 */
import { UNCOUNTED_DEPTH_MAX } from "./bounds.ts";
import { depthOf } from "./meter-body.ts";
import type { BodyScan, Edit } from "./scan-body.ts";

/** `scans` has an entry for each function that is not imported. */
export function countedCalls(scans: readonly BodyScan[], imported: number): Set<Edit> {
  const counted = new Set<Edit>();
  // Calls of the main loop count, and spare it the counting of its own calls, which are far more frequent.
  const mainLoop = scans.reduce((a, b) => (b.edits.length > a.edits.length ? b : a));
  /** For each function, the depth of its longest chain of uncounted calls. Infinite if a call of the function may close a cycle. */
  const depths = new Map<BodyScan, number>([[mainLoop, Infinity]]);
  const search = (scan: BodyScan, depthMax: number): number => {
    let deepest = 0;
    for (const edit of scan.edits) {
      if (edit.kind !== "call" || (edit.callee !== undefined && edit.callee < imported)) continue;
      const depth = edit.callee === undefined ? Infinity : visit(scans[edit.callee - imported]!);
      if (depth > depthMax) counted.add(edit);
      else deepest = Math.max(deepest, depth);
    }
    return deepest;
  };
  const visit = (scan: BodyScan): number => {
    if (!depths.has(scan)) {
      depths.set(scan, Infinity);
      depths.set(scan, depthOf(scan) + search(scan, UNCOUNTED_DEPTH_MAX - depthOf(scan)));
    }
    return depths.get(scan)!;
  };
  for (const scan of scans) visit(scan);
  search(mainLoop, UNCOUNTED_DEPTH_MAX);
  return counted;
}
