/**
 * For tests: with SUITES_BUILDS_SOCKET, nodes pass their builds to scripts/shared-builds.ts. Tests start hundreds of nodes, and the
 * first build of a new build process takes ten times as long as a later one. A shared build goes on when its node stops,
 * so a test with an endless build must lower limits.buildCpuMsMax.
 */
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { deserialize, serialize } from "node:v8";
import { IS_BUNDLED_BY_SUITES } from "../../base/assets.ts";
import type { BuildOutcome, BuildRequest } from "./build.ts";

/** A copy of Caxton in another folder may have another runtime, so it builds for itself. */
const SOCKET = IS_BUNDLED_BY_SUITES ? process.env["SUITES_BUILDS_SOCKET"] : undefined;

/** Returns undefined if builds are not shared. A test opts out with an empty SUITES_BUILDS_SOCKET. */
export function sharedBuild(request: BuildRequest): Promise<BuildOutcome> | undefined {
  if (SOCKET === undefined || SOCKET === "") return undefined;
  return buffer(connect(SOCKET).end(serialize(request))).then((bytes) => {
    const answer = deserialize(bytes) as BuildOutcome | Error;
    if (answer instanceof Error) throw answer;
    return answer;
  });
}
