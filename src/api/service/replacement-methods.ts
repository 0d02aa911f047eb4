/** The methods of ActorService that revert and fork actors. */
import type { LastingEffect, ReplacementResult } from "../../actors/contract/index.ts";
import { type ActorServiceService, LastingEffectKind } from "../../gen/caxton/v1/actor.ts";
import type { PastPoint } from "../../gen/caxton/v1/past_point.ts";
import type { ApiContext } from "../request.ts";
import { encodeActor } from "./encode.ts";
import type { Methods } from "./method.ts";
import { decodePoint } from "./past-point.ts";
import { checkRequired, refuse } from "./validate.ts";

const KINDS: Readonly<Record<LastingEffect["kind"], LastingEffectKind>> = {
  send: LastingEffectKind.SEND,
  reply: LastingEffectKind.SEND,
  event: LastingEffectKind.EVENT,
  http: LastingEffectKind.HTTP,
  task: LastingEffectKind.TASK,
};

export function replacementMethods(
  api: ApiContext,
): Pick<Methods<ActorServiceService>, "revertActor" | "forkActor"> {
  const { replacements } = api.kernel;
  return {
    revertActor: async ({ address, to, dryRun, ifTurn, ifIncarnation }) => {
      checkRequired("address", address);
      if (to?.point === undefined) refuse([{ at: "to", message: "is required" }]);
      if (ifTurn !== undefined && ifTurn < 0)
        refuse([{ at: "ifTurn", message: "must not be negative" }]);
      const input = { address, to: decodePoint(to, "to"), dryRun, ifTurn, ifIncarnation };
      const result = await replacements.revert(input);
      const { counts, effects, newestTurn, undoTurn, undoAtMs, openHandlers, openAsks } = result;
      return {
        ...encodeResult(result),
        newestTurn,
        undoTurn,
        undoAtMs,
        openHandlers,
        openAsks,
        sends: counts.send,
        replies: counts.reply,
        events: counts.event,
        httpCalls: counts.http,
        tasks: counts.task,
        effects: effects.map((effect) => ({ ...effect, kind: KINDS[effect.kind] })),
      };
    },
    forkActor: async ({ address, key, at, release }) => {
      checkRequired("address", address);
      checkRequired("key", key);
      const input = { address, key, at: decodePoint(at, "at"), release };
      return encodeResult(await replacements.fork(input));
    },
  };
}

/** Describes a point for the audit log, before it is validated. */
export function pointText(given: PastPoint | undefined): string {
  const point = given?.point;
  if (point?.$case === "earliest" && point.value) return "the earliest point";
  return point === undefined || point.$case === "earliest"
    ? "the present"
    : `${point.$case} ${point.value}`;
}

function encodeResult({ actor, copied, duplicate }: ReplacementResult) {
  const upgradedFrom = copied.upgradedFrom ?? "";
  return { actor: encodeActor(actor), copied: { ...copied, upgradedFrom }, duplicate };
}
