/** Counts the work of a partition that waits for the end of the pause. */
import { CALLS_LISTED_MAX, type CallInDoubt, type WaitingWork } from "../contract/pause.ts";
import { envelopeParts } from "../message/envelope.ts";
import { isIdempotent } from "../message/http-parts.ts";
import { isOldCall } from "../message/old-work.ts";
import type { PartitionProcessor } from "./processor.ts";

/** The start of a request to a server, up to its query. The log has at least these bytes of each request. */
const TO_SERVER = /^[A-Z]+ https?:[^ ?#]*/;
const START_BYTES = 256;

export function waitingWork({ state, clock, ports }: PartitionProcessor): WaitingWork {
  const restore = ports.afterRestore();
  const elapsedMs = clock.elapsedMs();
  const listed: CallInDoubt[] = [];
  const agents = [...state.agents.values()].map(({ name: agent, actors }) => {
    const counts = { agent, messages: 0, timersDue: 0, schedulesDue: 0, calls: 0, callsInDoubt: 0 };
    for (const { address: actor, inbox, timers, asks } of actors) {
      counts.messages += inbox.length;
      for (const { dueMs } of timers.values()) if (dueMs <= elapsedMs) counts.timersDue++;
      for (const { envelope } of [...asks.values()].flatMap(({ request }) => request ?? [])) {
        const { content } = envelopeParts(envelope, 0);
        const start = envelope.toString("latin1", content, content + START_BYTES);
        const [request] = TO_SERVER.exec(start) ?? [];
        if (request === undefined) continue;
        counts.calls++;
        if (isIdempotent(request) || restore === undefined || !isOldCall(restore, envelope))
          continue;
        counts.callsInDoubt++;
        if (listed.length < CALLS_LISTED_MAX) listed.push({ actor, request });
      }
    }
    return counts;
  });
  return { agents, callsInDoubt: listed };
}
