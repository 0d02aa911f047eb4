/** Extracts one namespace from a partition's state. Namespaces interact only by messages, so each can replay alone. */
import { ENTRY_CONTROL } from "../../storage/frame-codec.ts";
import { BinaryWriter, namespaceOf, receiverOf } from "../../actors/message/index.ts";
import {
  type Actor,
  encodeControl,
  type LoggedTime,
  type NamespacesControl,
  PartitionState,
  type Undeliverable,
  writeCheckpoint,
} from "../../actors/partition/index.ts";

export function receiverNamespace(bytes: Buffer, offset: number): string {
  return namespaceOf(receiverOf(bytes, offset));
}

/** Whether the message was refused because its sender may not call the receiver. Such a message leaves no state, and is not charged to the receiver. */
export function isUnwanted({ code }: Undeliverable): boolean {
  return code === "CALLER_NOT_ALLOWED";
}

export function actorsOf(state: PartitionState, namespace: string): Actor[] {
  const shares = [...state.agents.values()].filter((share) => share.namespace === namespace);
  return shares.flatMap(({ actors }) => [...actors]);
}

/** Returns only the namespace's own rules, because only the receiver's rules decide whether a message is allowed. */
function rulesOf({ namespaces }: PartitionState, namespace: string): NamespacesControl["rules"] {
  const rules = namespaces.get(namespace);
  return rules === undefined ? [] : [[namespace, rules]];
}

export function rulesEntryOf(state: PartitionState, namespace: string): Buffer {
  const [generation, rules] = [state.namespaceGeneration, rulesOf(state, namespace)];
  const writer = new BinaryWriter();
  writer.u32(ENTRY_CONTROL);
  writer.utf8(encodeControl({ kind: "namespaces", generation, rules }));
  return writer.finish();
}

/**
 * Returns a checkpoint of only this namespace. The encoding is deterministic: equal state gives equal bytes. `hasParts` adds the large contents
 * that are arriving. An excerpt keeps them even if their message is refused, so they can't be compared.
 */
export function checkpointOf(
  state: PartitionState,
  namespace: string,
  time: LoggedTime,
  hasParts = false,
): Buffer {
  const part = new PartitionState({ id: state.id, partitions: state.partitions, incarnation: 0 });
  part.clusterVersion = state.clusterVersion;
  part.settings = state.settings;
  part.namespaces = new Map(rulesOf(state, namespace));
  Object.assign(part.time, time);
  for (const [name, share] of state.agents) {
    if (share.namespace === namespace) part.agents.set(name, share);
  }
  for (const [number, ask] of state.asks) {
    if (ask.actor.agent.namespace === namespace) part.asks.set(number, ask);
  }
  for (const letter of state.deadLetters.values()) {
    if (receiverNamespace(letter.envelope, 0) === namespace) part.deadLetters.add(letter);
  }
  for (const each of state.undelivered()) {
    const { message, code } = each;
    if (isUnwanted(each) || receiverNamespace(message.bytes, message.offset) !== namespace)
      continue;
    part.restoreUndelivered(message, code);
  }
  for (const [id, incoming] of hasParts ? state.contents.incoming : []) {
    if (namespaceOf(incoming.receiver) === namespace) part.contents.incoming.set(id, incoming);
  }
  const noLog = { lastFrameNo: 0, lastCrc: 0, epoch: 0 };
  return writeCheckpoint(part, noLog, actorsOf(state, namespace)).content.copy(Infinity)!;
}
