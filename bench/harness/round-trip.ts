/** Sends a large content from a client through two actors and back. */
import { randomBytes } from "node:crypto";
import { MIB } from "../../src/base/quantities/units.ts";
import type { Call } from "./latency.ts";
import type { Wire } from "./wire.ts";

/** Returns a call that fails unless its content comes back. Random bytes gain nothing from compression, like an image or an archive. */
export function roundTripOf(wire: Wire, mib: number): Call {
  const content = randomBytes(mib * MIB);
  return async () => {
    const reply = await wire.ask("default/round-trip/first", content);
    if (!content.equals(reply)) throw new Error("the reply differs from the content");
  };
}
