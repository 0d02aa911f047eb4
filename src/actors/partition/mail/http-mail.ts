/** Starts the HTTP requests of actors again when needed, and gives actors and their clients the results. */
import type { ErrorCode } from "../../../base/errors.ts";
import { SOURCE_SYSTEM } from "../../../storage/frame-codec.ts";
import { FLAG_CLIENT, FLAG_REPLY, TAG_CONVERSATION_ID } from "../../message/envelope-codes.ts";
import {
  encodeEnvelope,
  envelopeParts,
  findExtension,
  isClientAsk,
} from "../../message/envelope.ts";
import { codeOfFailure } from "../../message/http-failure.ts";
import { FAILURE_HEADER, type FailureFact } from "../../message/http-parts.ts";
import { shortenRequests } from "../../message/logged-requests.ts";
import { isOldCall } from "../../message/old-work.ts";
import { HTTP_CONTENT_TYPE } from "../../message/served-by-node.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import type { Actor, PendingAsk } from "../state/actor.ts";
import { answerFields } from "./failure-mail.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { Mail, MailHost, MailPorts } from "./mail.ts";

/** Result of a request to an HTTP server. The response is an HTTP/1.1 message. */
export type HttpResult =
  | {
      readonly kind: "done";
      readonly response: Uint8Array;
      /** Number of another ask that the request cancels. */
      readonly cancelled?: number | undefined;
    }
  | {
      readonly kind: "failed";
      readonly code: string;
      readonly reason: string;
      readonly facts?: readonly FailureFact[];
    }
  | { readonly kind: "cancelled" };

const ABORTED = "The agent has cancelled the call.";

export class HttpMail {
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly mail: Mail;
  private readonly ports: MailPorts;

  constructor({ state, frames, ports }: MailHost, mail: Mail) {
    this.state = state;
    this.frames = frames;
    this.ports = ports;
    this.mail = mail;
    state.local.requestEnded = (ask) => {
      if (ask.actor.agent.isEphemeral) ports.httpEnded(state.id, ask);
      // The entry that ends the request is in the open frame, so the end is announced when that frame is durable.
      else frames.openFrame.requests.push(ask);
    };
  }

  /** Called after recovery. Starts the open requests again. */
  resume(): void {
    for (const ask of this.state.asks.values()) {
      if (ask.request?.isShort === false) this.ports.requestHttp(this.state.id, ask);
    }
  }

  /**
   * Called when the open frame has an entry that changes an agent or an actor. Announces their open requests again, so that
   * attempts that have not begun follow the change.
   */
  changed(asks: Iterable<PendingAsk>): void {
    for (const ask of asks) {
      if (ask.request?.isShort !== false) continue;
      if (ask.actor.agent.isEphemeral) this.ports.requestHttp(this.state.id, ask);
      else this.frames.openFrame.requests.push(ask);
    }
  }

  /** Gives an actor the result of its HTTP request, unless the actor no longer waits for it. */
  responded(number: number, result: HttpResult): void {
    const { asks } = this.state;
    const ask = asks.get(number);
    if (ask?.request === undefined) return;
    const { actor, request } = ask;
    if (result.kind === "failed") {
      const { code, reason, facts = [] } = result;
      const headers = { [FAILURE_HEADER]: facts.join(" ") };
      this.mail.failures.failAsk(actor, number, code, reason, headers);
      return;
    }
    if (result.kind === "cancelled") {
      this.abandon(ask, ABORTED);
      return;
    }
    const other = result.cancelled === undefined ? undefined : asks.get(result.cancelled);
    if (other?.actor === actor) this.abandon(other, ABORTED);
    const { receiver, extensions } = envelopeParts(request.envelope, 0);
    const envelope = encodeEnvelope({
      flags: FLAG_REPLY,
      id: "",
      sender: request.envelope.toString("latin1", receiver, extensions),
      receiver: actor.address,
      contentType: HTTP_CONTENT_TYPE,
      content: result.response,
      correlation: BigInt(number),
    });
    this.mail.acceptOwn(SOURCE_SYSTEM, actor, envelope, () => asks.get(number) === ask);
  }

  /** Sends a piece of an HTTP response to the client that waits for the handler's reply, as a part of this reply. */
  piped(number: number, bytes: Uint8Array): void {
    const { asks } = this.state;
    const ask = asks.get(number);
    const handler = ask?.actor.handlers.get(ask.rootSeq);
    if (ask === undefined || handler === undefined || ask.actor.agent.isEphemeral) return;
    const { root } = handler;
    if (!isClientAsk(root.flags)) return;
    const { extensions, content } = envelopeParts(root.envelope, 0);
    const conversation = findExtension(root.envelope, extensions, content, TAG_CONVERSATION_ID);
    this.frames.whenSpace(SMALL_ENTRY_BYTES + content + bytes.byteLength, () => {
      if (handler.replied || asks.get(number) !== ask) return;
      const sendNo = this.state.nextSendNo++;
      const envelope = encodeEnvelope({
        ...answerFields(this.state, sendNo, ask.actor.address, root),
        flags: FLAG_CLIENT,
        conversationId: conversation,
        performative: "part",
        contentType: "text/plain",
        content: bytes,
      });
      this.frames.writer.systemSend(sendNo, envelope, 0, envelope.length);
    });
  }

  /**
   * Called with the effects of a replayed turn, which contain the full HTTP requests. Restarts the open requests that were
   * shortened in the log.
   */
  completeRequests(effects: Buffer): void {
    const short = shortenRequests(effects, 0, effects.length);
    for (const [number, request] of short?.requests ?? []) {
      const ask = this.state.completeRequest(number, request);
      if (ask !== undefined) this.ports.requestHttp(this.state.id, ask);
    }
  }

  /**
   * Fails the requests that were shortened in the log. Called if no replay can rebuild them, because the actor was
   * reset or upgraded after its handler had ended.
   */
  failShortRequests(actor: Actor): void {
    const reason = "the node was restarted, and the actor's memory with the request had been reset";
    for (const ask of actor.asks.values()) if (ask.request?.isShort) this.abandon(ask, reason);
  }

  /** Fails an ask without waiting for the result of its HTTP call. */
  private abandon({ actor, number, request }: PendingAsk, reason: string): void {
    let code: ErrorCode = "HTTP_CALL_FAILED";
    if (request !== undefined) {
      const { envelope } = request;
      const { content } = envelopeParts(envelope, 0);
      const restore = this.ports.afterRestore();
      const isOld = restore !== undefined && isOldCall(restore, envelope);
      const start = envelope.toString("latin1", content, content + "PATCH".length);
      // `mayHaveLeft` is never set for ephemeral actors, so their requests always count as possibly sent.
      code = codeOfFailure(code, start, request.mayHaveLeft || actor.agent.isEphemeral || isOld);
    }
    this.mail.failures.failAsk(actor, number, code, reason, { [FAILURE_HEADER]: "" });
  }
}
