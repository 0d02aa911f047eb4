/**
 * Accepts or refuses messages from clients, recognises repeated messages by their ids, and answers clients when the
 * result is durable.
 *
 * Owns the client requests that wait for a reply. A crash loses these requests. The client must then repeat the ask
 * with the same id.
 */
import { ERRORS } from "../../../base/errors.ts";
import { receiverOf } from "../../message/envelope.ts";
import type { ClientResult } from "../state/client-result.ts";
import {
  ACCEPTED_OVERHEAD_BYTES,
  ACCEPTED_REMEMBERED,
  SOURCE_CLIENT,
  SOURCE_ROUTER,
} from "../../../storage/frame-codec.ts";
import { type Refusal, refusalOf, reuseOf, SUPERSEDED, unansweredOf } from "./admission.ts";
import { MAILBOX_WAIT_MS, MailboxWaits, type WaitingRequest } from "./mailbox-waits.ts";
import { BehindLarge } from "../mail/behind-large.ts";
import { assembledHere } from "../mail/part-writer.ts";
import { isSocketRepeat } from "./socket-admission.ts";
import { isKeyOfWebhook } from "../state/answered-webhooks.ts";
import type { ClientOutcome } from "../state/client-ids.ts";
import { type ClientMessage, clientMessageOf, receiverIn } from "../state/client-message.ts";
import type { SendTicket } from "../state/routed-sends.ts";
import { countTimeout } from "../turns/turn-usage.ts";
import type { PartitionProcessor } from "../processor.ts";

export interface ClientSubmission {
  readonly requestId: number;
  /** Whether the client chose the message's id. A repeat of the message then gets the result of the first one. */
  readonly chosenId: boolean;
  readonly wantsReply: boolean;
  readonly ticket?: SendTicket | undefined;
  /** Whether the request only asks for the reply to an earlier message with the same id. */
  readonly isLookup?: boolean;
  /** If true, an ask that has no outcome yet is acknowledged like a send once it is durable, instead of waiting for the reply. */
  readonly isImpatient?: boolean;
  /** Whether the message waits for space if the mailbox is full, instead of being refused at once (see mailbox-waits.ts). */
  readonly waitsForMailbox?: boolean;
  readonly envelope: Buffer;
}

interface Waiter {
  readonly requestId: number;
  readonly duplicate: boolean;
}

/**
 * A request of a client. `message` is undefined if the request is a send whose id the client did not choose. Repeats of
 * such a send are not recognised.
 */
interface Request extends WaitingRequest {
  readonly message: ClientMessage | undefined;
  readonly isLookup: boolean;
  readonly isImpatient: boolean;
  readonly ticket: SendTicket | undefined;
}

export class ClientIntake {
  readonly mailboxWaits: MailboxWaits<Request>;
  private readonly processor: PartitionProcessor;
  private readonly answer: (result: ClientResult) => void;
  /** Requests that wait for a reply, by `ClientMessage.key`. */
  private readonly waiters = new Map<string, Waiter[]>();
  /**
   * For each request that waits for a reply, the `ClientMessage.key` of its message. The key of the map is the request
   * id.
   */
  private readonly waiting = new Map<number, string>();
  /** Requests that repeat a message while this message waits for space in a frame, by `ClientMessage.key`. */
  private readonly waitingRepeats = new Map<string, Request[]>();
  private waitingForSpace = 0;
  private readonly behindLarge = new BehindLarge<Request>();
  /**
   * Refusals of messages that had waited for space in a frame, by receiver. Later waiting messages to the same receiver
   * get the same refusal, so that no message overtakes a refused one.
   */
  private readonly refusedReceivers = new Map<string, Refusal>();
  /**
   * Pending asks to ephemeral agents, by `ClientMessage.key`. The partition's state does not contain the ids of these
   * asks.
   */
  private readonly unlogged = new Map<string, ClientMessage>();

  constructor(processor: PartitionProcessor, answer: (result: ClientResult) => void) {
    this.processor = processor;
    this.answer = answer;
    this.mailboxWaits = new MailboxWaits({
      nowMs: () => processor.clock.servedMs(),
      refusalOf: ({ envelope, message }) => refusalOf(processor, envelope, message !== undefined),
      goOn: (request) => {
        this.decide(request);
        return this.waitingForSpace === 0;
      },
      refuse: ({ requestId }, refusal) => answer({ kind: "refused", requestId, ...refusal }),
    });
    processor.state.local.completed = (key, outcome) => {
      this.completed(key, outcome);
    };
  }

  offer(submission: ClientSubmission): void {
    const { requestId, chosenId, wantsReply, ticket, envelope } = submission;
    const { isLookup = false, isImpatient = false } = submission;
    const message =
      chosenId || wantsReply ? clientMessageOf(envelope, 0, this.processor.state) : undefined;
    if (ticket !== undefined) this.processor.enable("sendTickets");
    const waitsUntilMs =
      submission.waitsForMailbox === true
        ? this.processor.clock.servedMs() + MAILBOX_WAIT_MS
        : undefined;
    this.decide({ requestId, envelope, message, isLookup, isImpatient, ticket, waitsUntilMs });
  }

  private decide(request: Request): void {
    const { waker } = this.processor;
    if (!waker.hasWaiting && waker.knowsReceiver(request.envelope, 0)) this.decideAwake(request);
    else waker.whenKnown(receiverOf(request.envelope), () => this.decideAwake(request));
  }

  /** Answers the request at once if it is a repeat or must be refused. Otherwise, accepts its message. `before` is the refusal of an earlier message, if any. */
  private decideAwake(request: Request, before?: Refusal): void {
    const { message, envelope, requestId } = request;
    if (this.behindLarge.holds(request)) return;
    if (this.answerNumberedRepeat(request)) return;
    if (message !== undefined) {
      const waiting = this.waitingForSpace === 0 ? undefined : this.waitingRepeats.get(message.key);
      if (waiting !== undefined) {
        waiting.push(request);
        return;
      }
      if (this.answerRepeat(request, message)) return;
      if (request.isLookup) {
        const reason = ERRORS.MESSAGE_NOT_FOUND.text;
        this.answer({ kind: "refused", requestId, code: "MESSAGE_NOT_FOUND", reason });
        return;
      }
    }
    const refusal = before ?? refusalOf(this.processor, envelope, message !== undefined);
    if (this.mailboxWaits.keeps(request, refusal)) return;
    if (refusal !== undefined) this.answer({ kind: "refused", requestId, ...refusal });
    else if (this.processor.ports.isForEphemeral(envelope, 0)) this.admitUnlogged(request);
    else if (this.processor.mail.parts.isLarge(envelope)) this.admitLarge(request);
    else this.admitWhenSpace(request);
  }

  private admitLarge(request: Request): void {
    const { envelope } = request;
    const { frames, waker, mail } = this.processor;
    this.behindLarge.begin(request);
    const write = (stub: Buffer): void => {
      const later = this.behindLarge.end(request);
      const verdict = this.answerNumberedRepeat(request) || this.admitAfterAll(request, stub);
      if (verdict !== "admitted") mail.parts.abort([stub]);
      if (this.waitingForSpace === 0) this.refusedReceivers.clear();
      const refusal = typeof verdict === "object" ? verdict : undefined;
      // Requests that have waited for the mailbox may have come here after newer ones.
      for (const each of later.sort((a, b) => a.requestId - b.requestId))
        this.decideAwake(each, refusal);
    };
    const done = (stubs: Buffer[] | undefined): void => {
      const stub = stubs![0]!;
      const isReady = (): boolean => waker.knowsReceiver(envelope, 0);
      frames.whenSpace(ACCEPTED_OVERHEAD_BYTES + stub.length, () => write(stub), isReady);
    };
    mail.parts.upload({ messages: [assembledHere(envelope)], isWanted: () => true, done });
  }

  private admitWhenSpace(request: Request): void {
    const { message, envelope } = request;
    const { frames, waker } = this.processor;
    const bytes = ACCEPTED_OVERHEAD_BYTES + envelope.length;
    if (frames.hasSpace(bytes)) {
      this.admit(request);
      return;
    }
    const repeats: Request[] = [];
    if (message !== undefined) this.waitingRepeats.set(message.key, repeats);
    this.waitingForSpace++;
    const write = (): void => {
      if (message !== undefined) this.waitingRepeats.delete(message.key);
      // Checks the message again, because other messages may have filled the mailbox while this message waited for
      // space.
      if (!this.answerNumberedRepeat(request)) this.admitAfterAll(request);
      if (--this.waitingForSpace === 0) this.refusedReceivers.clear();
      for (const repeat of repeats) this.decide(repeat);
    };
    frames.whenSpace(bytes, write, () => waker.knowsReceiver(envelope, 0));
  }

  /** Returns the refusal if it applies to the receiver's later messages too. `logged` is the envelope, or its stub. */
  private admitAfterAll(
    request: Request,
    logged = request.envelope,
  ): "admitted" | Refusal | undefined {
    const { envelope, message, requestId } = request;
    // The message may have been cancelled while it waited.
    if (message !== undefined && this.answerRepeat(request, message)) return undefined;
    const receiver = receiverOf(envelope);
    const before = this.refusedReceivers.get(receiver);
    const refusal = before ?? refusalOf(this.processor, envelope, message !== undefined);
    if (this.mailboxWaits.keeps(request, refusal)) return undefined;
    if (refusal === undefined) {
      this.admit({ ...request, envelope: logged });
      return "admitted";
    }
    this.answer({ kind: "refused", requestId, ...refusal });
    // A refusal that concerns only one socket or event must not be applied to the receiver's other waiting messages.
    if (refusal.code === "SOCKET_EXPIRED" || refusal.code === "EVENT_NOT_FOUND") return undefined;
    this.refusedReceivers.set(receiver, refusal);
    return refusal;
  }

  private admit({ message, envelope, requestId, isImpatient, ticket }: Request): void {
    const { processor } = this;
    const waits = message?.wantsReply === true && !isImpatient;
    const frame = processor.frames.frameNo;
    // Stores the id before the delivery, because the failure of an undeliverable message is stored with this id at
    // once.
    if (message !== undefined) {
      processor.state.rememberClient(message, processor.clock.servedMs(), frame);
      if (waits) this.await(message.key, { requestId, duplicate: false });
    }
    if (ticket !== undefined)
      processor.state.clients.routed.add(ticket, processor.clock.servedMs());
    const source = ticket === undefined ? SOURCE_CLIENT : SOURCE_ROUTER;
    const kind = message === undefined ? source : source | ACCEPTED_REMEMBERED;
    processor.mail.accept(kind, ticket?.router ?? 0, ticket?.n ?? 0, envelope, 0, envelope.length);
    if (!waits) this.acceptedAfterCommit(requestId, false, frame);
  }

  private admitUnlogged({ message, envelope, requestId }: Request): void {
    const wantsReply = message?.wantsReply === true;
    if (wantsReply) {
      this.unlogged.set(message.key, message);
      this.await(message.key, { requestId, duplicate: false });
    }
    this.processor.mail.acceptUnlogged(envelope, 0, envelope.length);
    if (!wantsReply) this.answer({ kind: "accepted", requestId, duplicate: false, frame: 0 });
  }

  /** Acknowledges a duplicate of a send that has no id, but a number from a router or a WebSocket. Returns false if the send is new. */
  private answerNumberedRepeat({ ticket, envelope, requestId }: Request): boolean {
    const { state, frames } = this.processor;
    const isRoutedRepeat = ticket !== undefined && state.clients.routed.has(ticket);
    if (!isRoutedRepeat && !isSocketRepeat(state, envelope)) return false;
    this.acceptedAfterCommit(requestId, true, frames.stateFrameNo);
    return true;
  }

  /**
   * Answers a repeated message with the result of the first message, now or when there is a result. Returns false if
   * the message's id is new.
   */
  private answerRepeat(
    { requestId, envelope, isLookup, isImpatient }: Request,
    message: ClientMessage,
  ): boolean {
    const { key, wantsReply } = message;
    const { state, clock } = this.processor;
    let entry = state.clients.get(key, message.place);
    const isWebhook = entry !== undefined && isKeyOfWebhook(key);
    // Expires ids now. Otherwise they expire only when a new id arrives, and an idle partition would answer a webhook's retries with an old failure forever.
    if (isWebhook) {
      state.clients.expire(clock.servedMs());
      entry = state.clients.get(key);
    }
    const first = entry ?? (this.unlogged.size === 0 ? undefined : this.unlogged.get(key));
    if (first === undefined) return this.answerSuperseded(requestId, message);
    // Ignores the digest for lookups and webhooks. A service may change a webhook's body between attempts, so the id alone identifies it.
    const reuse = reuseOf(
      first,
      isLookup || isWebhook ? { ...message, digest: first.digest } : message,
    );
    if (reuse !== undefined) {
      this.answer({ kind: "refused", requestId, ...reuse });
    } else if (!wantsReply) {
      this.acceptedAfterCommit(requestId, true, entry?.frame ?? 0);
    } else if (entry?.outcome === undefined) {
      const refusal = unansweredOf(this.processor, envelope);
      // Answers with a failure instead of a refusal, because the first message was accepted and is still pending.
      if (refusal) this.answer({ kind: "failure", requestId, duplicate: true, ...refusal });
      else if (isImpatient && entry) this.acceptedAfterCommit(requestId, true, entry.frame);
      else this.await(key, { requestId, duplicate: true });
    } else {
      const { outcome, frame } = entry;
      const result = outcome.kind === "reply" ? { ...outcome, frame } : outcome;
      this.answerAfterCommit({ requestId, duplicate: true, ...result });
    }
    return true;
  }

  /** Answers a message whose id series has a later id, or else returns false. Clients advance a series only after a success, so the message is durable. */
  private answerSuperseded(requestId: number, message: ClientMessage): boolean {
    const { state, frames } = this.processor;
    if (!state.clients.isSuperseded(message)) return false;
    if (message.wantsReply) this.answer({ kind: "refused", requestId, ...SUPERSEDED });
    else this.acceptedAfterCommit(requestId, true, frames.stateFrameNo);
    return true;
  }

  private await(key: string, waiter: Waiter): void {
    this.waiting.set(waiter.requestId, key);
    const waiters = this.waiters.get(key);
    if (waiters === undefined) this.waiters.set(key, [waiter]);
    else waiters.push(waiter);
  }

  /** Forgets a request that waits for a reply. Called when its timeout is over. */
  forget(requestId: number): void {
    // The bytes of a request count as in flight only until its timeout, so retries with the same id are freed here.
    // A message with a new id stays until the large one before it is logged.
    this.behindLarge.dropRepeat(
      (each) => each.requestId === requestId,
      ({ message }) => message?.key,
    );
    const key = this.waiting.get(requestId);
    if (key === undefined) return;
    this.waiting.delete(requestId);
    const waiters = this.waiters.get(key) ?? [];
    const left = waiters.filter((waiter) => waiter.requestId !== requestId);
    // Counts only the timeout of the original request, so that a client that polls with the same id is counted once.
    if (waiters.some((waiter) => waiter.requestId === requestId && !waiter.duplicate)) {
      countTimeout(this.processor.state.actorByAddress(receiverIn(key)));
    }
    if (left.length > 0) {
      this.waiters.set(key, left);
    } else {
      this.waiters.delete(key);
      this.unlogged.delete(key);
    }
  }

  private acceptedAfterCommit(requestId: number, duplicate: boolean, frame: number): void {
    this.answerAfterCommit({ kind: "accepted", requestId, duplicate, frame });
  }

  private answerAfterCommit(result: ClientResult): void {
    const { frames } = this.processor;
    if (frames.sendResult(result)) return;
    frames.afterCommit(() => {
      this.answer(result);
    });
  }

  private completed(key: string, outcome: ClientOutcome): void {
    const waiters = this.waiters.get(key);
    if (waiters === undefined) return;
    this.waiters.delete(key);
    for (const { requestId } of waiters) this.waiting.delete(requestId);
    const isUnlogged = this.unlogged.delete(key);
    for (const { requestId, duplicate } of waiters) {
      const result: ClientResult =
        outcome.kind === "reply"
          ? { kind: "reply", requestId, duplicate, envelope: outcome.envelope }
          : { requestId, duplicate, ...outcome };
      if (isUnlogged) this.answer(result);
      else this.answerAfterCommit(result);
    }
  }
}
