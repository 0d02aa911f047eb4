/** The bytes of a message between nodes. They are in V8's format, which needs no encoding for binary data. */
import { deserialize, serialize } from "node:v8";
import { invariant } from "../../base/assert.ts";
import { CLUSTER_VERSION, FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import type { EncodedError } from "../../base/errors.ts";
import type { NodeMessage, NodeRequestKind } from "./node-messages.ts";

export type CallContent =
  | {
      readonly type: "request";
      readonly id: number;
      readonly kind: NodeRequestKind;
      readonly request: unknown;
    }
  | {
      readonly type: "answer";
      readonly id: number;
      readonly answer: unknown;
      readonly isReceipt?: boolean;
    }
  | { readonly type: "error"; readonly id: number; readonly error: EncodedError };

export type Content =
  | {
      readonly type: "message";
      readonly message: NodeMessage;
      /** Ids of the requests for whose answers the sender has waited long, by their receivers. Earlier releases ignore it. */
      readonly awaited?: ReadonlyMap<string, readonly number[]>;
    }
  | CallContent
  /** Needs cluster version 7. */
  | { readonly type: "batch"; readonly calls: readonly CallContent[] };

export type Envelope = Content & {
  readonly from: string;
  /** The cluster version whose formats the content may use. */
  readonly version: number;
  /** The newest cluster version that the sender supports. */
  readonly versionMax: number;
  /** The receiver, if a third node relays the message. Only nodes that have reported whom they hear are asked to relay. */
  readonly relayTo?: string | undefined;
};

/** Whether the content overtakes the parts that wait for its receiver. */
export function isUrgent(content: Content): boolean {
  if (content.type === "message")
    return ["report", "report-wanted", "election"].includes(content.message.kind);
  return content.type === "request" ? content.kind === "receipt" : "isReceipt" in content;
}

export function encodeEnvelope(envelope: Omit<Envelope, "versionMax"> & Content): Buffer {
  return serialize({ ...envelope, versionMax: CLUSTER_VERSION });
}

/** Throws if the bytes are no envelope. The content of a version that this release does not support is not checked. */
export function decodeEnvelope(bytes: Uint8Array, partitions: number): Envelope {
  const envelope = deserialize(bytes) as Envelope;
  // Releases without a cluster version send none.
  const sent: Partial<Envelope> = envelope;
  const { version = FIRST_CLUSTER_VERSION, versionMax = FIRST_CLUSTER_VERSION } = sent;
  invariant(typeof envelope.from === "string", "a message names its sender");
  invariant(version >= 1 && version <= versionMax, "a node writes a version that it supports");
  if (version <= CLUSTER_VERSION) checkContent(envelope, partitions);
  return Object.assign(envelope, { version, versionMax });
}

function checkContent(envelope: Envelope, partitions: number): void {
  const checkPartition = (id: number): void => {
    invariant(Number.isInteger(id) && id >= 0 && id < partitions, `partition ${id} exists`);
  };
  if (envelope.type !== "message") {
    for (const call of envelope.type === "batch" ? envelope.calls : [envelope]) {
      invariant(Number.isSafeInteger(call.id), "a request and its answer have an id");
      const { request } = call as { request?: { partition?: number } };
      if (request?.partition !== undefined) checkPartition(request.partition);
    }
    return;
  }
  const { message } = envelope;
  if (message.kind === "report") {
    invariant(message.report.id === envelope.from, "a node reports on itself");
    for (const [partition] of message.report.open) checkPartition(partition);
  } else if (message.kind === "table") {
    invariant(message.table.partitions.length === partitions, "a table has all partitions");
  } else if (message.kind === "partitions") {
    const between = message.message;
    // The source of a message that is not logged is -1.
    if (between.kind !== "relay") [between.source, between.destination].forEach(checkPartition);
    for (const { destination, offset, length } of between.kind === "relay" ? between.relays : []) {
      checkPartition(destination);
      invariant(
        between.kind === "relay" && offset + length <= between.bytes.length,
        "a relay is whole",
      );
    }
  }
}
