/**
 * Carries out the cancellations of clients and actors on a partition's owner, and sends the requests that follow asks. ADR 25 has the design.
 *
 * Owns the requests of actors that wait for their turn. They are in the state too, so a recovery finds them.
 * 1. A message is looked up right before the entry is written, and never while a batch runs. So no turn of it is still unwritten.
 * 2. A request takes the same way as its ask, and so never overtakes it.
 */
import { supports } from "../../../base/cluster-version.ts";
import { Queue } from "../../../base/collections/queue.ts";
import type { CancelInput, CancelOutcome } from "../../contract/messages.ts";
import { agentOf, hashAddressText, plainAddress } from "../../message/address.ts";
import { encodeCancellationRequest } from "../../message/cancellation.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { encodeEnvelope, receiverOf, senderOf } from "../../message/envelope.ts";
import { messageIdOf } from "../../message/message-id.ts";
import { encodeControl } from "../control.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import { idSpaceRefusal, type Refusal } from "../intake/admission.ts";
import type { PartitionProcessor } from "../processor.ts";
import { readPage } from "../sleep/mail-pages.ts";
import type { Actor } from "../state/actor.ts";
import type { OwedRequest } from "../state/ask-cancellation.ts";
import type { ClientEntry } from "../state/client-ids.ts";
import { clientMessageOf } from "../state/client-message.ts";
import type { MailPage } from "../state/message-queue.ts";
import { wasDeadLetter, type PendingMessage } from "../state/pending-message.ts";
import { carryOut, CONTROL_OVERHEAD_BYTES } from "../write-control.ts";
import { type CancelControl, isCancelledAhead } from "./apply-cancel.ts";
import { byId, byRequest, type Matcher, type Target, targetsIn } from "./cancel-targets.ts";
import { CancelledHandlers } from "./cancelled-handlers.ts";

export type CancelAnswer = CancelOutcome | Refusal;

/** Space for the entry, which has the address twice if it has a key, and for the notice or a failure. */
const ENTRY_BYTES = CONTROL_OVERHEAD_BYTES + 2 * SMALL_ENTRY_BYTES;

const NO_CONTENT = new Uint8Array();

/** The deduplication entry for a client's message id, if there is one. */
interface ClientId {
  readonly key: string;
  readonly entry: ClientEntry | undefined;
  readonly isSuperseded: boolean;
}

interface Search {
  readonly address: string;
  readonly matches: Matcher;
  readonly targetsMax: number;
  /** Whether the message may be a send, which can be in a page of the mailbox. */
  readonly mayBeInPage: boolean;
  /** The pages have no match up to this `seq`. */
  scannedSeq?: number;
  /** `seq` of a match in a page. Only a message in memory can be removed, and pages are loaded in their order. */
  matchingSeq?: number;
  /** Called while the open frame has ENTRY_BYTES of space. Gets an error if the actor or its mail can't be read. */
  found(targets: Target[] | Error): void;
}

export class Cancellations {
  readonly handlers: CancelledHandlers;
  readonly #host: PartitionProcessor;
  /** Work for the next tick, which comes after the running batch, and after the messages of durable frames have left. */
  readonly #jobs = new Queue<() => void>();

  constructor(host: PartitionProcessor) {
    this.#host = host;
    this.handlers = new CancelledHandlers(host);
  }

  /** Whether `tick` has requests to carry out or to send. */
  get hasWork(): boolean {
    const { state, frames } = this.#host;
    return this.#jobs.length + state.owedRequests.size > 0 && !frames.hasWaiting;
  }

  /** Called when an actor's request has been accepted, which may be in the middle of a batch. */
  requested(request: PendingMessage): void {
    this.#jobs.push(() => this.#follow(request));
  }

  tick(): void {
    const { owedRequests } = this.#host.state;
    while (this.hasWork) {
      const job = this.#jobs.shift();
      if (job !== undefined) job();
      else this.#send(owedRequests.entries().next().value!);
    }
    this.handlers.tick();
  }

  /** Cancels a message for a client. Calls `answer` when the outcome is durable. */
  cancel(input: CancelInput, answer: (answer: CancelAnswer) => void): void {
    const { frames } = this.#host;
    const { receiver: address } = input;
    const idOf = input.isOwn ? this.#clientIdOf(input) : undefined;
    this.#search({
      address,
      matches: byId(input),
      targetsMax: Infinity,
      mayBeInPage: input.isOfRoute !== true && idOf?.().entry?.wantsReply !== true,
      found: (targets) => {
        // The retries of a request to a route have the same id. Each needs an entry of its own.
        const hasMore = !(targets instanceof Error) && targets.filter(isUncancelled).length > 1;
        const result = this.#decide(input, targets, idOf);
        if (hasMore && typeof result === "string") this.#later(() => this.cancel(input, answer));
        else frames.afterCommit(() => answer(result));
      },
    });
  }

  /** Returns a function that looks up the message's id in the deduplication table. */
  #clientIdOf({ id, sender = "", receiver }: CancelInput): () => ClientId {
    const { state } = this.#host;
    const head = { flags: FLAG_CLIENT, id, sender, receiver };
    const envelope = encodeEnvelope(head, { content: NO_CONTENT });
    return () => {
      const message = clientMessageOf(envelope, 0, state);
      const entry = state.clients.get(message.key, message.place);
      return { key: message.key, entry, isSuperseded: state.clients.isSuperseded(message) };
    };
  }

  #decide(input: CancelInput, targets: Target[] | Error, idOf?: () => ClientId): CancelAnswer {
    const host = this.#host;
    const { receiver: actor, id } = input;
    if (targets instanceof Error) return { code: "ACTOR_UNREADABLE", reason: targets.message };
    const senders = new Set(targets.map(({ sender }) => sender));
    if (senders.size > 1) {
      const reason = `${senders.size} senders have used the id ${JSON.stringify(id)}: name one of them.`;
      return { code: "INVALID_ARGUMENT", reason };
    }
    if (targets.length > 0) {
      // Waiting messages come first, so that none of them begins when the handler has ended.
      const target = targets.findLast(isUncancelled);
      if (target !== undefined)
        this.#write({ actor, message: target.seq, ...this.#letterFor(actor, target) });
      return targets.some(({ handler }) => handler) ? "stopping" : "removed";
    }
    const share = host.state.agents.get(agentOf(actor));
    if (share === undefined)
      return {
        code: "AGENT_NOT_FOUND",
        reason: `No agent is deployed for ${plainAddress(actor)}.`,
      };
    if (idOf === undefined) return "not-found";
    host.state.clients.expire(host.clock.servedMs());
    const { key, entry, isSuperseded } = idOf();
    if (entry !== undefined) return isCancelledAhead(entry) ? "not-found" : "finished";
    if (isSuperseded) return "finished";
    const refusal = idSpaceRefusal(host, share);
    if (refusal === undefined) this.#write({ actor, key });
    return refusal ?? "not-found";
  }

  /** Returns the fields of the entry that make a waiting retry a dead letter again. */
  #letterFor(address: string, { message }: Target): { keepsLetter?: true; nowMs?: number } {
    const { state, clock } = this.#host;
    const isRetry = message !== undefined && wasDeadLetter(message.flags);
    if (!isRetry || state.actorByAddress(address)!.agent.isEphemeral) return {};
    return supports(state.clusterVersion, "cancelledRetries")
      ? { keepsLetter: true, nowMs: clock.nowMs() }
      : {};
  }

  #follow(request: PendingMessage): void {
    if (request.consumed) return;
    const address = receiverOf(request.bytes, request.offset);
    const asker = this.#host.state.agents.get(agentOf(senderOf(request.bytes, request.offset)));
    const found = (targets: Target[] | Error): void => {
      if (request.consumed) return;
      if (targets instanceof Error)
        this.#host.ports.logError(address, `dropped a cancellation: ${targets.message}`);
      const target = targets instanceof Error ? undefined : targets.at(-1);
      const message = target?.handler?.isCancelled === true ? undefined : target?.seq;
      const isLogged = request.logPosition >= 0;
      if (!isLogged) this.#host.state.consume(undefined, request.seq);
      this.#write({ actor: address, message, request: isLogged ? request.seq : undefined });
    };
    this.#search({
      address,
      matches: byRequest(request),
      // An ephemeral asker uses the same numbers again after a restart, and means its newest ask.
      targetsMax: asker?.isEphemeral === true ? Infinity : 1,
      mayBeInPage: false,
      found,
    });
  }

  #search(search: Search): void {
    const host = this.#host;
    const { state, frames, waker } = host;
    const { address, matches, targetsMax, mayBeInPage, scannedSeq = 0, matchingSeq = 0 } = search;
    const look = (): void => {
      const actor = state.actorByAddress(address);
      const targets =
        waker.damageOf(address) ?? targetsIn(actor, matches).take(targetsMax).toArray();
      if (targets instanceof Error || actor === undefined) search.found(targets);
      else if (needsPage(actor, targets, matchingSeq))
        waker.pages.load(actor, (damage) => this.#goOn(search, damage));
      else {
        const isMissing = mayBeInPage && targets.length === 0;
        const page = isMissing && actor.inbox.pages.find(({ lastSeq }) => lastSeq > scannedSeq);
        if (page) this.#scan(search, page);
        else search.found(targets);
      }
    };
    host.enable("cancellation");
    frames.whenSpace(ENTRY_BYTES, look, () => waker.knows(address));
  }

  /** Reads a page without keeping it, so that the search for an unknown id does not load the whole mailbox. */
  #scan(search: Search, page: MailPage): void {
    const { state, waker, ports } = this.#host;
    waker.readings.run(readPage(state.images, page), (result) => {
      let damage: Error | undefined;
      if (!(result instanceof Error)) {
        const match = result.find(({ bytes, offset }) => search.matches(bytes, offset));
        if (match === undefined) search.scannedSeq = page.lastSeq;
        else search.matchingSeq = match.seq;
      } else if (state.actorByAddress(search.address)?.inbox.pages.includes(page) === true) {
        // The pack of a page that was loaded or copied during the read may be deleted, which is no damage.
        damage = result;
        ports.damaged(search.address, result);
      }
      this.#later(() => this.#goOn(search, damage));
    });
  }

  #later(job: () => void): void {
    this.#jobs.push(job);
    this.#host.ports.schedule();
  }

  #goOn(search: Search, damage: Error | undefined): void {
    if (damage === undefined) this.#search(search);
    else this.#host.frames.whenSpace(ENTRY_BYTES, () => search.found(damage));
  }

  #write(fields: Omit<CancelControl, "kind">): void {
    const host = this.#host;
    const control = { kind: "cancel", ...fields } as const;
    // The messages of an ephemeral actor are not in the log, so a recovery must not look for them.
    const isEphemeral = host.state.actorByAddress(fields.actor)?.agent.isEphemeral === true;
    const logged = isEphemeral ? { ...control, message: undefined } : control;
    if ((logged.message ?? logged.request ?? logged.key) !== undefined)
      host.frames.writer.control(encodeControl(logged));
    carryOut(host, control);
  }

  #send([ask, owed]: [number, OwedRequest]): void {
    const { state, frames, mail, ports } = this.#host;
    const hash = hashAddressText(owed.receiver);
    const destination = state.destinationOf(hash);
    const write = (): void => {
      if (!state.owedRequests.delete(ask)) return;
      const sendNo = state.nextSendNo++;
      const id = messageIdOf(state.idPrefix, sendNo);
      const envelope = encodeCancellationRequest({ id, ...owed }, ask);
      const { length } = envelope;
      const sendUnlogged = (): void => ports.sendUnlogged(destination, envelope, 0, length);
      if (state.agents.get(agentOf(owed.sender))?.isEphemeral === true) sendUnlogged();
      else if (ports.isForEphemeral(envelope, 0))
        frames.afterCommit(() => this.#jobs.push(sendUnlogged));
      else {
        const at = frames.writer.systemSend(sendNo, envelope, 0, length);
        mail.routeLogged(frames.writer.bytes, at, length, hash);
      }
    };
    frames.whenSpace(2 * SMALL_ENTRY_BYTES, write);
  }
}

function isUncancelled({ handler }: Target): boolean {
  return handler?.isCancelled !== true;
}

/** Whether the mailbox's next page must be loaded first: to reach the message, or to leave two messages in the front, of which one may be running. */
function needsPage({ inbox }: Actor, targets: Target[], matchingSeq: number): boolean {
  if (inbox.pages.length === 0) return false;
  if (targets.length === 0) return inbox.pages[0]!.firstSeq <= matchingSeq;
  return inbox.first?.next?.next === undefined && targets.some(({ message }) => message);
}
