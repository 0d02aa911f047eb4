/**
 * Stores a dead letter for each message that a stream had accepted and the kernel refused. Also publishes the error to
 * the client, if the headers of the message request that.
 */
import type { JetStreamClient, JsMsg } from "@nats-io/jetstream";
import { headers as newHeaders, type MsgHdrs, type NatsConnection } from "@nats-io/transport-node";
import { type CaxtonError, type ErrorCode, ERRORS } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { DEAD_LETTER_SUBJECT, isClientSubject } from "../../base/nats/subjects.ts";
import {
  ERROR_CODE_HEADER,
  ERROR_TO_HEADER,
  errorAnswer,
  headerOf,
  MESSAGE_ID_HEADER,
  oneLine,
  OWN_ID_HEADER,
} from "./envelope-headers.ts";

export interface DeadLetterPorts {
  readonly connection: NatsConnection;
  readonly jetstream: JetStreamClient;
  readonly log: Logger;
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
}

/** Space for the headers that a dead letter adds. */
const HEADER_BYTES_MAX = 8192;

export class DeadLetters {
  private readonly ports: DeadLetterPorts;

  constructor(ports: DeadLetterPorts) {
    this.ports = ports;
  }

  /** Stores a dead letter and publishes the error. Resolves when the dead letter is durable. */
  async add(refused: Refused): Promise<void> {
    await this.store(refused);
    this.publishError(refused);
  }

  /** Stores the original message with the reason for its refusal. */
  private async store(refused: Refused): Promise<void> {
    const { sent, headers: given, subject, id, letterId, error } = refused;
    const { connection, jetstream, log } = this.ports;
    const headers = newHeaders();
    let bytes = sent.data.length + HEADER_BYTES_MAX;
    for (const [name, values] of given ?? []) {
      const value = values.at(-1) ?? "";
      if (!name.startsWith("Nats-")) headers.set(name, value);
      bytes += name.length + Buffer.byteLength(value);
    }
    headers.set(ERROR_CODE_HEADER, error.code);
    headers.set("Caxton-Error", oneLine(error.message).slice(0, 1000));
    headers.set("Caxton-Subject", subject);
    headers.set(MESSAGE_ID_HEADER, letterId);
    headers.set(OWN_ID_HEADER, oneLine(id));
    log.warn({ subject, id, code: error.code, reason: error.message }, "dead letter");
    const fits = bytes <= (connection.info?.max_payload ?? Infinity);
    if (!fits) headers.set("Caxton-Content-Bytes", String(sent.data.length));
    await jetstream.publish(DEAD_LETTER_SUBJECT, fits ? sent.data : "", { headers });
  }

  private publishError({ headers: given, subject, id, error }: Refused): void {
    const to = headerOf(given, ERROR_TO_HEADER);
    if (to === undefined) return;
    if (!isClientSubject(to)) {
      this.ports.log.warn(
        { subject, id, to },
        "error not published: clients may not read this subject",
      );
      return;
    }
    const { body, headers } = errorAnswer(error, { subject, id });
    this.ports.connection.publish(to, body, { headers });
  }
}

/** Returns true if the message itself is invalid, so that a retry would fail again. */
export function isRefusal(code: ErrorCode): boolean {
  const { grpc, retryable } = ERRORS[code];
  return !retryable && (grpc === "INVALID_ARGUMENT" || grpc === "NOT_FOUND");
}
