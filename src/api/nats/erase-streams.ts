/**
 * Removes the events and topic messages of deleted actors from the gateway's streams, and the dead letters that were sent to
 * them. The send stream needs nothing: it is purged as soon as its messages are in the log.
 */
import type { JsMsg } from "@nats-io/jetstream";
import type { IsDeleted } from "../../actors/index.ts";
import { addressOf, type GatewaySubjects } from "../../base/nats/subjects.ts";
import { headerOf } from "./envelope-headers.ts";
import { SENDER_HEADER } from "./sender-proofs.ts";
import { readHeaders, type StreamClients } from "./stored-headers.ts";

/**
 * Messages of a stream that one round overwrites. A server writes a file of some megabytes again for each. Further messages are
 * only deleted, and their bytes go with their file.
 */
const OVERWRITTEN_MAX = 10_000;

export interface EraseStreamsPorts extends StreamClients {
  readonly subjects: GatewaySubjects;
}

export async function eraseStreams(ports: EraseStreamsPorts, isDeleted: IsDeleted): Promise<void> {
  const { eventStream, topicStream, deadLetterStream } = ports.subjects;
  // An event may be published long after its turn, and so after the deletion.
  const isEmitted = ({ headers }: JsMsg): boolean =>
    isDeleted(
      headerOf(headers, SENDER_HEADER) ?? "",
      Date.parse(headerOf(headers, "Caxton-Time") ?? ""),
    );
  const isSent = ({ headers, time }: JsMsg): boolean =>
    isDeleted(addressOf(headerOf(headers, "Caxton-Subject") ?? ""), time.getTime());
  await erase(ports, eventStream, isEmitted);
  await erase(ports, topicStream, isEmitted);
  await erase(ports, deadLetterStream, (message) => isSent(message) || isEmitted(message));
}

async function erase(
  ports: StreamClients,
  stream: string,
  matches: (message: JsMsg) => boolean,
): Promise<void> {
  const { jsm } = ports;
  const { state } = await jsm.streams.info(stream);
  if (state.messages === 0) return;
  const found: number[] = [];
  await readHeaders(ports, stream, { first: 1, last: state.last_seq }, (message) => {
    if (matches(message)) found.push(message.seq);
  });
  for (const [i, seq] of found.entries())
    await jsm.streams.deleteMessage(stream, seq, i < OVERWRITTEN_MAX);
}
