/** Finds the reason why a turn failed, from the error that was thrown by the guest or a host call. */
import { CaxtonError, ensureError, ERRORS } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { AgentManifest } from "../agent/manifest.ts";
import { HostFailure } from "../partition/turns/host-failures.ts";
import type { TurnLimit, TurnFailure, TurnIncident } from "../partition/turns/turn-batch.ts";
import { WasmInstance } from "./instance.ts";
import { type GuestMemory, HostTrap, LimitTrap, type TurnContext } from "./host/turn-context.ts";
import { GROWTH_REFUSED_DEPTH } from "./rewrite/appended-functions.ts";

/** Error codes that mean a failure of the node or its storage. Every other code means that the host has rejected something that a guest did. */
const OF_HOST: ReadonlySet<ErrorCode> = new Set<ErrorCode>(["INTERNAL", "STORAGE_CORRUPT"]);

/**
 * Throws a HostFailure unless the guest has caused `thrown`: by a trap, by a call that the host has refused, or by exceeding
 * V8's limit for the stack or for a string. `memory` is the instance that has run, if there is one.
 */
export function requireGuestFailure(thrown: unknown, memory: GuestMemory | undefined): void {
  if (thrown instanceof WebAssembly.RuntimeError) {
    // A refused growth sets the call depth to GROWTH_REFUSED_DEPTH. The test is not exact, because later calls into the guest may change the depth a little.
    const isRefused = memory instanceof WasmInstance && memory.depth() < GROWTH_REFUSED_DEPTH / 2;
    if (isRefused) throw new HostFailure(new RangeError("the system has refused to grow a memory"));
    return;
  }
  const isOfGuest =
    thrown instanceof CaxtonError
      ? !(thrown instanceof HostFailure) && !OF_HOST.has(thrown.code)
      : isStackOverflow(thrown) || isTooLongText(thrown);
  if (!isOfGuest) throw new HostFailure(thrown);
}

/** Checks the error's message, because V8 gives a stack overflow no class or code of its own. */
export function isStackOverflow(thrown: unknown): boolean {
  return thrown instanceof RangeError && /call stack/.test(thrown.message);
}

/** A guest can cause this error: its memory can be twice as large as V8's longest string, and host calls decode names of any length. */
function isTooLongText(thrown: unknown): boolean {
  return thrown instanceof Error && "code" in thrown && thrown.code === "ERR_STRING_TOO_LONG";
}

/**
 * Returns the failure of a turn that ended with the error `thrown`. `memory` belongs to the turn's instance. The fuel
 * and the call depth of this instance must not have changed since the turn ended. `lastWords` is
 * the error output that the program logged before a trap. Throws a HostFailure if the failure is not the guest's.
 */
export function explainFailure(
  thrown: unknown,
  limits: AgentManifest["limits"],
  memory: GuestMemory,
  lastWords: string,
): TurnFailure {
  requireGuestFailure(thrown, memory);
  if (thrown instanceof CaxtonError) return { code: thrown.code, reason: thrown.message };
  const error = ensureError(thrown);
  if (memory instanceof WasmInstance && error instanceof WebAssembly.RuntimeError) {
    if (memory.fuelLeft() < 0) {
      const fuel = String(limits.fuelPerMessage);
      return { code: "FUEL_EXHAUSTED", reason: `the message used all of its ${fuel} fuel` };
    }
    if (memory.depth() > limits.callDepthMax) return tooDeep(limits.callDepthMax);
  }
  if (isStackOverflow(error)) return tooDeep(limits.callDepthMax);
  if (isTooLongText(error)) return { code: "HOST_CALL_INVALID", reason: error.message };
  return { code: "AGENT_TRAPPED", reason: error.message + lastWords };
}

const LIMITS_OF_CODES: Partial<Record<ErrorCode, TurnLimit>> = {
  FUEL_EXHAUSTED: "fuelPerMessage",
  CALL_DEPTH_EXCEEDED: "callDepthMax",
};

/** Returns the incident of a turn that `thrown` has ended. An exception of the program has its own stack trace, and is none. */
export function incidentOf(
  turn: TurnContext,
  thrown: unknown,
  { code }: TurnFailure,
): TurnIncident | undefined {
  const limit = thrown instanceof LimitTrap ? thrown.limit : LIMITS_OF_CODES[code];
  const isInvalidCall = thrown instanceof HostTrap && !code.startsWith("AGENT_");
  return limit !== undefined || isInvalidCall ? turn.incident(limit) : turn.refusedGrowth;
}

/**
 * Returns true if a retry is pointless: the agent refused the message, or the turn used neither clock nor random
 * numbers and would fail in the same way.
 */
export function isFinal(code: ErrorCode, usedRandomness: boolean): boolean {
  return code === "AGENT_REFUSED" || (!usedRandomness && !ERRORS[code].retryable);
}

function tooDeep(limit: number): TurnFailure {
  return { code: "CALL_DEPTH_EXCEEDED", reason: `more than ${String(limit)} calls were nested` };
}
