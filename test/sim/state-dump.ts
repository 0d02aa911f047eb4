/** Compares the live state of a partition with the state recovered from its log, in a canonical form. */
import { crc32 } from "node:zlib";
import { variantsNow } from "../../src/actors/partition/state/flags/actor-flags.ts";
import type { Actor, HttpRequest } from "../../src/actors/partition/state/actor.ts";
import type { ClientEntry } from "../../src/actors/partition/state/client-ids.ts";
import type { RestorePoint } from "../../src/actors/partition/state/restore-point.ts";
import type { PendingMessage } from "../../src/actors/partition/state/pending-message.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import { ENVELOPE_HEADER_BYTES, envelopeParts } from "../../src/actors/message/envelope.ts";
import { EPHEMERAL } from "./agents.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/**
 * Returns the state without readings of the clock (times of restarts and dead letters), and without changes that reach
 * the log late (acknowledged sends, expired client ids).
 */
export function dumpState(state: PartitionState): Record<string, unknown> {
  const durable = [...state.actors].filter((actor) => !actor.agent.isEphemeral);
  const isDurable = ({ actor }: { actor: Actor }): boolean => !actor.agent.isEphemeral;
  const agents = [...state.agents.values()].filter((agent) => !agent.isEphemeral);
  return {
    actors: sorted(durable.map((actor) => dumpActor(actor, state))),
    agents: sorted(
      agents.map((a) => [
        a.name,
        a.revision.id,
        a.generation,
        a.canary?.revision.id,
        a.canary?.percent,
        a.restoreAtMs,
        a.suspended,
        a.pendingBytes,
        a.messagesHandled,
        a.flags?.overrides,
        a.flags?.tests.map(({ counts }) => counts),
      ]),
    ),
    asks: sorted(
      [...state.asks.values()]
        .filter(isDurable)
        .map(({ number, actor, rootSeq, deadlineMs, request, ...rest }) => [
          number,
          actor.address,
          rootSeq,
          deadlineMs,
          [rest.receiver, rest.isShielded, rest.cancelsReceiver],
          request && [startOf(request), request.mayHaveLeft, request.turnNowMs],
          rest.task && { ...rest.task, envelope: crc32(rest.task.envelope) },
        ]),
    ),
    timers: sorted(
      durable
        .flatMap(({ timers }) => [...timers.values()])
        .map(({ id, actor, rootSeq, dueMs, payload }) => [
          actor.address,
          String(id),
          rootSeq,
          dueMs,
          hex(payload),
        ]),
    ),
    deadLetters: [...state.deadLetters.values()].map((letter) => [
      letter.code,
      letter.reason,
      letter.attempts,
      letter.logPosition,
      hex(letter.envelope),
    ]),
    owedRequests: sorted(
      [...state.owedRequests].filter(
        ([, owed]) => !`${owed.sender} ${owed.receiver}`.includes(EPHEMERAL),
      ),
    ),
    clusterVersion: state.clusterVersion,
    settings: state.settings ?? "none",
    namespaces: [state.namespaceGeneration, ...state.namespaces],
    evicted: state.deadLetters.evicted,
    cursors: sorted([...state.cursors]),
    stream: [state.stream.incarnation, state.stream.upTo, ...state.stream.waiting],
    outboxes: sorted(
      [...state.outboxes]
        .map(([destination, outbox]) => [destination, outbox.firstN + outbox.length])
        .filter(([, next]) => next !== 1),
    ),
    undelivered: sorted([...state.undelivered()].map(({ code }) => [code])),
  };
}

/** Returns the part of a request that is the same in the live state and in a state with short requests. */
function startOf({ envelope }: HttpRequest): string {
  const { content, end } = envelopeParts(envelope, 0);
  return hex(envelope.subarray(ENVELOPE_HEADER_BYTES, Math.min(end, content + 256)));
}

function dumpActor(actor: Actor, state: PartitionState): unknown[] {
  const { phase } = actor;
  const isHeld = phase.kind === "quarantined";
  return [
    actor.address,
    [actor.revision.id, actor.pin?.revision.id, actor.pin?.isByManifest, actor.failedUpgrade],
    variantsNow(actor),
    isHeld ? [phase.code, phase.reason] : "may run",
    sorted(
      [...actor.handlers].map(([seq, { replied, isCancelled, root }]) => [
        seq,
        replied,
        isCancelled,
        root.flags,
        hex(root.envelope),
      ]),
    ),
    [...actor.inbox].map(dumpMessage),
    [...actor.answers].map(dumpMessage),
    actor.turnsTotal,
    sorted([...actor.state].map(([key, value]) => [key, hex(value)])),
    actor.stateBytes,
    actor.timers.size,
    actor.asks.size,
    actor.restartsTotal,
    state.actors.find(actor.hash, actor.addressBytes, 0, actor.addressBytes.length) === actor,
  ];
}

function dumpMessage(message: PendingMessage): unknown[] {
  const { seq, flags, logPosition, rootSeq, attempts, crashMarkers, bytes, offset, length } =
    message;
  const body = hex(bytes.subarray(offset, offset + length));
  return [seq, flags, logPosition, rootSeq, attempts, crashMarkers, body];
}

function sorted(rows: unknown[][]): unknown[][] {
  return rows.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}

function memoryDiffers(live: PartitionState, logged: PartitionState): string | undefined {
  for (const actor of live.actors) {
    if (actor.agent.isEphemeral) continue;
    const other = logged.actorByAddress(actor.address)!;
    const found = turnsDiffer(actor, other) ?? pointDiffers(actor, other);
    if (found !== undefined) return `${actor.address}: ${found}`;
  }
  return undefined;
}

/** Checks that the turns after an actor's image are its newest turns in the log. */
function turnsDiffer(actor: Actor, logged: Actor): string | undefined {
  const [indexed, all] = [turnsOf(actor), turnsOf(logged)];
  const expected = actor.image === undefined ? all : all.slice(all.length - indexed.length);
  if (indexed.join() !== expected.join()) {
    return `turns ${indexed.join()} are indexed, the log has ${expected.join()}`;
  }
  // An image replaces the base, but the log does not have images.
  if (actor.image !== undefined) return actor.baseState && "a base state is kept beside an image";
  return stateText(actor.baseState) === stateText(logged.baseState)
    ? undefined
    : "base state differs";
}

/** The live state may have dropped a restore point that the log still has. */
function pointDiffers(
  { restorePoint: live }: Actor,
  { restorePoint: logged }: Actor,
): string | undefined {
  if (live === undefined) return undefined;
  const text = ({ saved, replacedBy, untilMs, announced }: RestorePoint): string =>
    [
      saved.revision.id,
      replacedBy,
      untilMs,
      announced,
      stateText(saved.state),
      ...saved.timers.keys(),
    ].join();
  if (logged === undefined || text(live) !== text(logged)) return "its restore point differs";
  return turnsDiffer(live.saved, logged.saved);
}

function stateText(state: ReadonlyMap<string, Buffer> | undefined): string {
  return JSON.stringify(sorted([...(state ?? [])].map(([key, value]) => [key, hex(value)])));
}

function turnsOf({ turns }: Actor): string[] {
  return Array.from(turns.numbers(), (number) => {
    const { turn, message } = turns.turn(number);
    return `${turn}/${message}`;
  });
}

/** Describes the first difference. Returns undefined if the states are equal. */
export function difference(
  live: PartitionState,
  logged: PartitionState,
  {
    lapsed,
    lapsedUpToMs = -Infinity,
  }: { lapsed?: ReadonlySet<string>; lapsedUpToMs?: number } = {},
): string | undefined {
  const turns = memoryDiffers(live, logged);
  if (turns !== undefined) return turns;
  const [a, b] = [dumpState(live), dumpState(logged)];
  for (const part of Object.keys(a)) {
    const [of_live, of_log] = [JSON.stringify(a[part]), JSON.stringify(b[part])];
    if (of_live === of_log) continue;
    let at = 0;
    while (of_live[at] === of_log[at]) at++;
    const from = Math.max(0, at - 120);
    return `${part} differ:\n  live ...${of_live.slice(from, at + 160)}\n  log  ...${of_log.slice(from, at + 160)}`;
  }
  for (const { key, keptFromMs } of clientIds(live)) {
    const windowMs = live.settings?.dedupWindowMs ?? Infinity;
    const mayBeForgotten = keptFromMs + windowMs <= logged.time.elapsedMs - logged.time.pausedMs;
    const hasLapsed = keptFromMs <= lapsedUpToMs || lapsed?.has(key) === true;
    if (logged.clients.get(key) === undefined && !mayBeForgotten && !hasLapsed) {
      return `client id ${key} is not in the log`;
    }
  }
  return undefined;
}

export function clientIds(state: PartitionState): ClientEntry[] {
  type Table = { entries: Map<string, ClientEntry> };
  const { entries, series } = state.clients as unknown as Table & { series: Table };
  return [...entries.values(), ...series.entries.values()];
}
