/**
 * Stores a dead letter for each message that a stream had accepted and the kernel refused. Also publishes the error to
 * the client, if the headers of the message request that.
 */
import type { JetStreamClient, JetStreamManager, JsMsg } from "@nats-io/jetstream";
import {
  headers as newHeaders,
  Match,
  type MsgHdrs,
  type NatsConnection,
} from "@nats-io/transport-node";
import { type CaxtonError, type ErrorCode, ERRORS, shortenMiddle } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import {
  DEAD_LETTER_SUBJECT,
  ERROR_ROOT,
  isClientSubject,
  USER_ERROR_ROOT,
} from "../../base/nats/subjects.ts";
import { maxPayloadOf } from "../../base/nats/max-payload.ts";
import type { ApiContext } from "../request.ts";
import { errorRootOf } from "./client-subjects.ts";
import {
  ERROR_CODE_HEADER,
  ERROR_TEXT_HEADER,
  ERROR_TO_HEADER,
  errorAnswer,
  headerOf,
  MESSAGE_ID_HEADER,
  oneLine,
  OWN_ID_HEADER,
} from "./envelope-headers.ts";
import type { KnownLetters } from "./known-letters.ts";
import { rethrow } from "./outages.ts";
import { PROOF_HEADER } from "./sender-proofs.ts";
import { bytesMaxOf } from "./streams.ts";

export interface DeadLetterPorts {
  readonly connection: NatsConnection;
  readonly jetstream: JetStreamClient;
  readonly jsm: JetStreamManager;
  readonly api: Pick<ApiContext, "metrics" | "kernel">;
  readonly knownLetters: KnownLetters;
  readonly log: Logger;
  /** Returns true if only clients with a grant may read the dead letters of a namespace. */
  isClosed(namespace: string): boolean;
}

export interface Refused {
  readonly sent: JsMsg;
  readonly headers: MsgHdrs | undefined;
  /** The subject that the client published to. */
  readonly subject: string;
  /** Id of the message. Messages for other receivers may have the same id. */
  readonly id: string;
  /** Unique id of the dead letter, the same at every repeat. JetStream drops a second dead letter with this id. */
  readonly letterId: string;
  readonly error: CaxtonError;
  /** Namespace whose readers may see the message. */
  readonly namespace: string;
  /** Client name of the user that has sent the message. Undefined for shared clients and agents. */
  readonly user?: string | undefined;
  /** For a topic message, the agent that does not get it. */
  readonly subscriber?: string | undefined;
}

/** Space for the headers that a dead letter adds. */
const HEADER_BYTES_MAX = 8192;
const REPORT_EVERY_MS = 1000;
const SUBSCRIBER_HEADER = "Caxton-Subscriber";

export class DeadLetters {
  readonly stop: () => Promise<void>;
  private readonly ports: DeadLetterPorts;
  private readonly stream: string;
  private stored = 0;
  /** Value of `stored` at the last report. */
  private reported = 0;
  private evictedUpTo = 0;

  constructor(ports: DeadLetterPorts, stream: string) {
    this.ports = ports;
    this.stream = stream;
    const report = (): Promise<void> => this.reportEvictions();
    this.stop = ports.api.kernel.tasks.every(
      "checking the dead letters of NATS",
      REPORT_EVERY_MS,
      report,
    );
  }

  /** Stores a dead letter and publishes the error. Resolves when the dead letter is durable. */
  async add(refused: Refused): Promise<void> {
    await this.store(refused);
    this.publishError(refused);
  }

  /** Stores the original message with the reason for its refusal. */
  private async store(refused: Refused): Promise<void> {
    const { sent, headers: given, subject, id, letterId, error, namespace, subscriber } = refused;
    const { connection, jetstream, knownLetters, log, api } = this.ports;
    const headers = newHeaders();
    let bytes = sent.data.length + HEADER_BYTES_MAX;
    for (const [name, values] of given ?? []) {
      const value = values.at(-1) ?? "";
      if (!name.startsWith("Nats-") && name !== PROOF_HEADER) headers.set(name, value);
      bytes += name.length + Buffer.byteLength(value);
    }
    headers.delete(SUBSCRIBER_HEADER, Match.IgnoreCase);
    headers.set(ERROR_CODE_HEADER, error.code);
    const text = oneLine(shortenMiddle(error.message, 1000));
    headers.set(ERROR_TEXT_HEADER, text);
    headers.set("Caxton-Subject", subject);
    if (subscriber !== undefined) headers.set(SUBSCRIBER_HEADER, subscriber);
    headers.set(MESSAGE_ID_HEADER, letterId);
    headers.set(OWN_ID_HEADER, oneLine(id));
    log.warn({ subject, id, code: error.code, reason: error.message }, "dead letter");
    const fits = bytes <= maxPayloadOf(connection);
    if (!fits) headers.set("Caxton-Content-Bytes", String(sent.data.length));
    const to = DEAD_LETTER_SUBJECT + (this.ports.isClosed(namespace) ? `.${namespace}` : "");
    knownLetters.add(letterId, error.code, text);
    const ack = await jetstream.publish(to, fits ? sent.data : "", { headers });
    if (!ack.duplicate) api.metrics.natsDeadLetterAdded();
    this.stored++;
  }

  /** JetStream deletes the oldest letters without a notification. */
  private async reportEvictions(): Promise<void> {
    const { stream, ports, stored } = this;
    if (stored === this.reported) return;
    const info = await ports.jsm.streams.info(stream).catch(rethrow);
    const { bytes, first_seq: first } = info.state;
    // Erasures and operators delete letters too, but leave space.
    const isFull = bytes + maxPayloadOf(ports.connection) >= bytesMaxOf(info);
    if (isFull && first - 1 > this.evictedUpTo)
      ports.log.error({ stream, upTo: first - 1 }, "evicted the oldest dead letters of NATS");
    this.evictedUpTo = first - 1;
    this.reported = stored;
  }

  /** Publishes an error to the subject that the message names, if any. */
  publishError(refused: Omit<Refused, "sent" | "letterId" | "namespace">): void {
    const { headers: given, subject, id, error, user } = refused;
    const to = headerOf(given, ERROR_TO_HEADER);
    if (to === undefined) return;
    if (!isClientSubject(to) || (user !== undefined && !to.startsWith(errorRootOf(user)))) {
      this.ports.log.warn(
        { subject, id, to },
        "error not published: clients may not read this subject",
      );
      return;
    }
    const { body, headers } = errorAnswer(error, { subject, id });
    const target = user === undefined ? to : USER_ERROR_ROOT + to.slice(ERROR_ROOT.length);
    this.ports.connection.publish(target, body, { headers });
  }
}

/** Returns true if the message itself is invalid or not allowed, so that a retry would fail again. */
export function isRefusal(code: ErrorCode): boolean {
  const { grpc, retryable } = ERRORS[code];
  return !retryable && ["INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED"].includes(grpc);
}
