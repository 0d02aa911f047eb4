/**
 * Tells the author which limit a turn has exceeded, where in the program, and what to raise.
 *
 * Remembers each actor's last turn that ran out of memory and went on. An SDK may catch that error, and throw another one in a later turn.
 */
import type { AgentRevision } from "../agent/agent-revision.ts";
import { type AgentLimits, SCRIPT_CALL_DEPTH_MAX } from "../agent/manifest.ts";
import { LOG_WARN } from "../contract/watch.ts";
import type { Actor } from "../partition/state/actor.ts";
import type {
  TurnLimit,
  TurnBatch,
  TurnFailure,
  TurnIncident,
} from "../partition/turns/turn-batch.ts";
import { GUEST_ADAPTERS } from "./guest-adapters.ts";
import type { SourceFrame } from "../contract/stack-frame.ts";
import type { AdapterKind } from "./host/guest-adapter.ts";
import type { LoadedModule } from "./loaded-module.ts";

/** A failure's reason has only a few hundred characters. */
const AUTHOR_FRAMES_MAX = 3;

export class ExceededLimits {
  readonly #moduleOf: (revision: AgentRevision) => LoadedModule;
  readonly #caught = new WeakMap<Actor, { readonly handler: number; readonly text: string }>();

  constructor(moduleOf: (revision: AgentRevision) => LoadedModule) {
    this.#moduleOf = moduleOf;
  }

  /** Completes the reasons of the batch's failures, and logs the turns that went on. Called after the turns, because reading a source map takes time. */
  explain(batch: TurnBatch): void {
    for (const [i, incident] of batch.incidents) {
      if (!batch.hasResult(i)) continue;
      const [actor, failure] = [batch.actors[i]!, batch.failures.get(i)];
      const place = this.#placeOf(actor.revision, incident);
      if (incident.limit === "memoryPagesMax") {
        const { memoryPagesMax } = actor.revision.manifest.limits;
        const text = `out of memory: the actor needs more than its ${memoryPagesMax} pages of 64 KiB${place}`;
        this.#caught.set(actor, { handler: handlerOf(batch, i), text });
        if (failure === undefined || !mayHideCause(failure))
          batch.logs.push({ actor, level: LOG_WARN, text, turn: i });
      } else batch.failures.set(i, { ...failure!, reason: failure!.reason + place });
    }
    for (const [i, failure] of batch.failures) {
      const caught = this.#caught.get(batch.actors[i]!);
      if (caught?.handler !== handlerOf(batch, i) || !mayHideCause(failure)) continue;
      // The failed turn is undone. An earlier turn's lack of memory also explains the next attempts.
      if (batch.incidents.has(i)) this.#caught.delete(batch.actors[i]!);
      batch.failures.set(i, { ...failure, reason: `${caught.text}\nthen: ${failure.reason}` });
    }
  }

  #placeOf(revision: AgentRevision, { limit, stack }: TurnIncident): string {
    const { guestKind, sourceMap } = this.#moduleOf(revision);
    const adapter: AdapterKind = GUEST_ADAPTERS[guestKind];
    const frames = (sourceMap && adapter.locate?.(stack, sourceMap)) || [];
    const own = new Set(frames.filter(({ isInPackage }) => !isInPackage).map(positionOf));
    // The author's lines come first, because a long reason loses its middle.
    const lines = [...own].slice(0, AUTHOR_FRAMES_MAX).map((position) => `    at ${position}`);
    if (frames[0]?.isInPackage === true)
      lines.push(`    at ${positionOf(frames[0])}, which was running`);
    const remedy = limit === undefined ? "" : ` (${remedyFor(limit, revision.manifest.limits)})`;
    return [remedy, ...lines].join("\n");
  }
}

/** Whether the program itself has failed. Other reasons come from the host, or are the author's answer to the sender. */
function mayHideCause({ code }: TurnFailure): boolean {
  return code === "AGENT_FAILED" || code === "AGENT_TRAPPED";
}

function handlerOf({ handlers, messages }: TurnBatch, i: number): number {
  return handlers[i]?.rootSeq ?? messages[i]!.seq;
}

function positionOf({ name, file, line, column }: SourceFrame): string {
  const position = column === undefined ? line : `${line}:${column}`;
  return `${name || "<anonymous>"} (${file}:${position})`;
}

function remedyFor(limit: TurnLimit, { callDepthMax }: AgentLimits): string {
  if (limit === "callDepthMax" && callDepthMax >= SCRIPT_CALL_DEPTH_MAX)
    return `spec.limits.${limit} can't be higher: recurse less`;
  if (limit === "fuelPerMessage")
    return `raise spec.limits.${limit} in the manifest, or turnTimeoutMs if that is set`;
  if (limit === "askChainMax") return `raise the node's limits.${limit}`;
  if (limit === "messageBytesMax" || limit === "effectsBytesMax" || limit === "sentBytesMax") {
    const remedy = `raise spec.limits.${limit} if the manifest sets it, or else the node's limits.${limit}, and deploy again`;
    return limit === "effectsBytesMax"
      ? `${remedy}; set sentBytesMax beside it, or the contents of messages count as effects`
      : remedy;
  }
  return `raise spec.limits.${limit} in the manifest`;
}
