/** Reads the turns after a point from the log, without running them. */
import { isDeepStrictEqual } from "node:util";
import type { LastingEffect, TakenBack } from "../../actors/contract/index.ts";
import { tracedEffect } from "../views/logged-effects.ts";
import {
  effectOffsets,
  envelopeParts,
  idempotencyKeyOf,
  plainAddress,
  sentMessageAt,
  servedByNode,
  TASK_ADDRESS,
} from "../../actors/message/index.ts";
import type { ReplacementOrigin } from "../../actors/partition/index.ts";
import { supports } from "../../base/cluster-version.ts";
import type { Past } from "../rebuild/past.ts";
import type { LoggedStep } from "../rebuild/steps.ts";
import { isAtRest } from "./copy-actor.ts";

const LISTED_EFFECTS_MAX = 100;

interface TurnsAfter {
  readonly address: string;
  readonly turn: number;
}

/** Yields the external effects of the turns that a revert would undo: those after `turn`, up to `newestTurn`. */
export async function* takenBack(
  past: Past,
  { address, turn, newestTurn }: TurnsAfter & { readonly newestTurn: number },
): AsyncGenerator<TakenBack> {
  const walk = await past.open(address, { kind: "turn", turn });
  const counts = { send: 0, reply: 0, event: 0, http: 0, task: 0 };
  const effects: LastingEffect[] = [];
  let undoTurn = turn;
  let undoAtMs: number | undefined;
  let lastTurn = turn;
  const changesState = (step: LoggedStep): boolean => walk.turn !== lastTurn || isReset(step);
  while ((await walk.next({}, changesState)) !== undefined && walk.turn <= newestTurn) {
    const step = walk.step!;
    lastTurn = walk.turn;
    if (isAtRest(walk.actor)) {
      undoTurn = walk.turn;
      undoAtMs = isReset(step) ? walk.timeMs : undefined;
    }
    if (step.kind !== "turn") continue;
    for (const at of effectOffsets(step.effects)) {
      const effect = lastingEffect(step.effects, at);
      if (effect === undefined) continue;
      counts[effect.kind]++;
      if (effect.kind === "reply") continue;
      const { nowMs: atMs } = step.fields;
      const isKeyed =
        (effect.kind === "http" || effect.kind === "task") &&
        supports(walk.partition.clusterVersion, "timedCallKeys");
      const messageId = isKeyed ? idempotencyKeyOf(effect.messageId, atMs) : effect.messageId;
      effects.push({ ...effect, messageId, turn: walk.turn, atMs });
      if (effects.length > LISTED_EFFECTS_MAX) effects.shift();
    }
  }
  yield { newestTurn, undoTurn, undoAtMs, counts, effects };
}

/** Whether the step replaces the actor's state without being a turn. */
function isReset(step: LoggedStep): boolean {
  if (step.kind !== "control") return false;
  const { control } = step;
  if (control.kind === "deploy") return control.resetMemory;
  return control.kind === "reset" || control.kind === "restore";
}

function lastingEffect(
  bytes: Buffer,
  at: number,
): Omit<LastingEffect, "turn" | "atMs"> | undefined {
  const { kind, name = "", messageId = "" } = tracedEffect(bytes, at) ?? {};
  if (kind === "event") return { kind, target: name, messageId };
  const message = sentMessageAt(bytes, at);
  if (message === undefined) return undefined;
  const service = kind === "ask" ? servedByNode(bytes, message) : undefined;
  if (service === undefined) {
    return { kind: kind === "reply" ? kind : "send", target: plainAddress(name), messageId };
  }
  if (service === "task")
    return { kind: service, target: plainAddress(name).slice(TASK_ADDRESS.length), messageId };
  const { content, end } = envelopeParts(bytes, message);
  const [method, url = ""] = bytes.toString("utf8", content, end).split(/\s/, 2);
  // Skips the calls that never leave the node: `ctx.event`, and requests for progress or for parts of a long body.
  if (service !== "http" || url.startsWith("caxton:")) return undefined;
  return { kind: "http", target: `${method} ${url}`, messageId };
}

/** Yields the numbers of the turns that are reverts or forks with this origin. */
export async function* replacementTurns(
  past: Past,
  { address, turn, origin }: TurnsAfter & { readonly origin: ReplacementOrigin },
): AsyncGenerator<number> {
  const walk = await past.open(address, { kind: "turn", turn });
  while (await walk.nextTurn()) {
    const { step } = walk;
    if (step?.kind === "upgrade" && isDeepStrictEqual(step.origin, origin)) yield walk.turn;
  }
}
