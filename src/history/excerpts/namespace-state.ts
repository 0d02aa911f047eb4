/** One namespace's part of a partition's state. Namespaces affect each other only by messages, so the part can move on by itself. */
import { ENTRY_CONTROL } from "../../storage/frame-codec.ts";
import { BinaryWriter, envelopeParts, namespaceOf } from "../../actors/message/index.ts";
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
  const { receiver, extensions } = envelopeParts(bytes, offset);
  return namespaceOf(bytes.toString("latin1", receiver, extensions));
}

/** A message that its receiver does not allow leaves nothing there. So it must not use up the receiver's share. */
export function isUnwanted({ code }: Undeliverable): boolean {
  return code === "CALLER_NOT_ALLOWED";
}

export function actorsOf(state: PartitionState, namespace: string): Actor[] {
  const shares = [...state.agents.values()].filter((share) => share.namespace === namespace);
  return shares.flatMap(({ actors }) => [...actors]);
}

/** Only the receiver's rules decide about a message, so a part needs no others. */
function rulesOf({ namespaces }: PartitionState, namespace: string): NamespacesControl["rules"] {
  const rules = namespaces.get(namespace);
  return rules === undefined ? [] : [[namespace, rules]];
}

/** Returns a log entry that sets the rules of the namespace alone. */
export function rulesEntryOf(state: PartitionState, namespace: string): Buffer {
  const [generation, rules] = [state.namespaceGeneration, rulesOf(state, namespace)];
  const writer = new BinaryWriter();
  writer.u32(ENTRY_CONTROL);
  writer.utf8(encodeControl({ kind: "namespaces", generation, rules }));
  return writer.finish();
}

/** Returns a checkpoint that has the namespace alone. Equal parts of two states give equal bytes. */
export function checkpointOf(state: PartitionState, namespace: string, time: LoggedTime): Buffer {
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
  const noLog = { lastFrameNo: 0, lastCrc: 0, epoch: 0 };
  return writeCheckpoint(part, noLog, actorsOf(state, namespace)).content.copy(Infinity)!;
}
