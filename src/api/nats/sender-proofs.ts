/**
 * Signs the messages that a node writes to a stream for a user or an agent. JetStream does not store who has published a
 * message, and shared clients write to the same streams with any headers.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { MsgHdrs } from "@nats-io/transport-node";
import { JsonRecord, type Storage } from "../../storage/index.ts";
import { MESSAGE_ID_HEADER } from "./envelope-headers.ts";

export const SENDER_HEADER = "Caxton-Sender";
export const PROOF_HEADER = "Caxton-Proof";

/** All nodes have the same key, and keep it for as long as the streams keep messages. */
const KEY_RECORD = new JsonRecord<string>("nats-proof-key");

export class SenderProofs {
  readonly #key: Buffer;

  private constructor(key: string) {
    this.#key = Buffer.from(key, "hex");
  }

  static async open(storage: Pick<Storage, "records">): Promise<SenderProofs> {
    for (;;) {
      const { value } = await KEY_RECORD.read(storage);
      if (value !== undefined) return new SenderProofs(value);
      await KEY_RECORD.write(storage, randomBytes(32).toString("hex"), 0);
    }
  }

  /** Adds the proof for the sender in the headers. They must not change afterwards. */
  sign(subject: string, headers: MsgHdrs, content: Uint8Array): void {
    headers.set(PROOF_HEADER, this.#proofOf(subject, headers, content));
  }

  /** Returns the client name of a user or the address of an actor. Undefined if no node has signed the message as it is. */
  senderOf(subject: string, headers: MsgHdrs | undefined, content: Uint8Array): string | undefined {
    if (headers?.has(PROOF_HEADER) !== true) return undefined;
    const given = Buffer.from(headers.get(PROOF_HEADER));
    const right = Buffer.from(this.#proofOf(subject, headers, content));
    const isSigned = given.length === right.length && timingSafeEqual(given, right);
    return isSigned ? headers.get(SENDER_HEADER) : undefined;
  }

  /** Returns an id that no other sender can guess. JetStream drops a message if any sender has used its id before. */
  streamIdOf(sender: string, id: string): string {
    return createHmac("sha256", this.#key).update(`id ${sender} ${id}`).digest("base64url");
  }

  #proofOf(subject: string, headers: MsgHdrs, content: Uint8Array): string {
    const signed = [...headers].filter(([name]) => isSignedHeader(name));
    const hmac = createHmac("sha256", this.#key).update(JSON.stringify([subject, signed]));
    return hmac.update(content).digest("base64url");
  }
}

/** Servers add and remove headers that begin with Nats-. */
function isSignedHeader(name: string): boolean {
  const key = name.toLowerCase();
  return key.startsWith("nats-") ? key === MESSAGE_ID_HEADER.toLowerCase() : name !== PROOF_HEADER;
}
