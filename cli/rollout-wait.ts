/** Waits for the end of a rollout, and prints its progress. */
import { setTimeout as delay } from "node:timers/promises";
import { type CaxtonClient, CaxtonError } from "../sdk/client-ts/index.ts";
import { CaxtonError as Refusal } from "../src/base/errors.ts";
import type { DeployAgentRequest, DeployAgentResponse } from "../src/gen/caxton/v1/agent.ts";
import type { Rollout } from "../src/gen/caxton/v1/release.ts";
import { note, timeText } from "./output.ts";
import { hasEnded, rolloutText } from "./rollout-text.ts";

const POLL_MS = 500;
/** Time after which a line is printed that differs from the last one only in its counts. */
const REPEAT_MS = 10_000;
/** Time for which the server may be unreachable, for example while it restarts. */
const OUTAGE_MS_MAX = 300_000;

/** Resolves when the version is promoted. Rejects with VERSION_ROLLED_BACK if it is taken back. */
export async function waitForRollout(client: CaxtonClient, first: Rollout): Promise<Rollout> {
  const progress = new Progress();
  let rollout = first;
  while (!hasEnded(rollout)) {
    await delay(POLL_MS);
    const last = rollout;
    rollout = await ridingOut(() => stateOf(client, last));
    if (!hasEnded(rollout)) progress.print(progressText(rollout));
  }
  if (rollout.state === "promoted") return rollout;
  throw new Refusal("VERSION_ROLLED_BACK", `${rolloutText(rollout)}: ${rollout.reason}.`);
}

/** Deploys. If the node fails meanwhile, repeats the request, which changes nothing if it had its effect. */
export function deployPatiently(
  client: CaxtonClient,
  request: DeployAgentRequest,
): Promise<DeployAgentResponse> {
  return client.deploy(request).catch((error: unknown) => {
    if (!isOutage(error) || !error.isSent) throw error;
    return ridingOut(() => client.deploy(request));
  });
}

async function ridingOut<T>(call: () => Promise<T>): Promise<T> {
  const untilMs = performance.now() + OUTAGE_MS_MAX;
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (!isOutage(error) || performance.now() > untilMs) throw error;
      if (attempt === 1) note(`  ${error.code}: trying again`);
      await delay(POLL_MS);
    }
  }
}

function progressText({ step, steps, percent, reason, holdUntilMs }: Rollout): string {
  const hold = holdUntilMs > Date.now() ? `, until ${timeText(holdUntilMs)} at least` : "";
  return `  step ${step} of ${steps} (${percent} %${hold}): ${reason}`;
}

/** If a later change has replaced the rollout between two requests, the list of versions says how it ended. */
async function stateOf(client: CaxtonClient, last: Rollout): Promise<Rollout> {
  const { namespace, name, version } = last;
  try {
    const { rollout } = await client.releases.getRollout({ namespace, name });
    if (rollout!.version === version) return rollout!;
  } catch (error) {
    if (!(error instanceof CaxtonError) || error.code !== "ROLLOUT_NOT_FOUND") throw error;
  }
  const { versions } = await client.releases.listVersions({ namespace, name });
  const { role, reason = "the agent no longer keeps it" } =
    versions.find((each) => each.version === version) ?? {};
  const state = role === "current" || role === "earlier" ? "promoted" : "rolled-back";
  return { ...last, state, reason, holdUntilMs: 0, stable: undefined, canary: undefined };
}

function isOutage(error: unknown): error is CaxtonError {
  return error instanceof CaxtonError && (!error.isAnswer || error.retryable);
}

class Progress {
  #last = "";
  #printedAtMs = 0;

  print(line: string): void {
    const shape = (text: string): string => text.replaceAll(/(?<=\): .*)[\d.]+/g, "");
    if (line === this.#last) return;
    if (shape(line) === shape(this.#last) && performance.now() - this.#printedAtMs < REPEAT_MS)
      return;
    this.#last = line;
    this.#printedAtMs = performance.now();
    note(line);
  }
}
