/**
 * Stores the tails of long mailboxes as pages: runs of messages that are written once, and loaded again when the actor reaches them.
 *
 * 1. Like sleep, storing a page is not logged. Loading one is, by a `wake` entry (see waker.ts).
 * 2. A page has only messages that nothing but a cancellation looks for before their turn. The others stay in memory, and keep their position by their `seq`.
 */
import { scheduledAtMs } from "../../agent/scheduled-message.ts";
import { BinaryReader, BinaryWriter } from "../../message/binary.ts";
import { FLAG_WANTS_REPLY } from "../../message/envelope-codes.ts";
import { findHeader } from "../../message/envelope.ts";
import { SOCKET_HEADER } from "../../message/socket-headers.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import { readMessage, writeMessage } from "../checkpoint/actor-image.ts";
import type { ActorImages } from "../checkpoint/actor-images.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import { ITEM_BYTES } from "../state/counters-and-settings.ts";
import { type ImagePacks, type PackSlice, sliceOf } from "../state/image-packs.ts";
import { type BlobReading, Unreadable } from "../state/index/reading.ts";
import type { MailPage } from "../state/message-queue.ts";
import { pageOut } from "../state/paged-mail.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { orDamage, type Steps } from "./job.ts";
import { readSlice, writeChecked } from "./sleeper-record.ts";

/** The first message may be running on another thread, and the front must not be empty after its turn. */
const FRONT_MESSAGES_MIN = 2;

export interface PagePorts {
  readonly images: ActorImages;
  canStore(): boolean;
}

export function* readPage(packs: ImagePacks, page: MailPage): BlobReading<PendingMessage[]> {
  const reader = new BinaryReader(yield* readSlice(packs, page));
  return reader.list(() => readMessage(reader));
}

/** Returns the messages for each new page of the mailbox. The front, and a rest that fills no page, stay in memory. */
export function fullPagesOf({ inbox, agent }: Actor, pageBytes: number): PendingMessage[][] {
  const isShort = agent.pendingBytes + inbox.length * ITEM_BYTES < 2 * pageBytes;
  if (isShort || inbox.length <= FRONT_MESSAGES_MIN || !mayPage(agent)) return [];
  const afterSeq = inbox.pages.at(-1)?.lastSeq;
  const pages: PendingMessage[][] = [];
  let [run, bytes, previousSeq] = [[] as PendingMessage[], 0, 0];
  let isFront = afterSeq === undefined;
  for (const message of inbox) {
    // Only mailboxes from cluster versions before 8 can be out of order.
    if (message.seq < previousSeq || message.logPosition < 0) return [];
    previousSeq = message.seq;
    if (!isFront && (message.seq < (afterSeq ?? 0) || !isStorable(message))) continue;
    run.push(message);
    bytes += ITEM_BYTES + message.length;
    if (bytes < pageBytes || (isFront && run.length < FRONT_MESSAGES_MIN)) continue;
    if (!isFront) pages.push(run);
    [run, bytes, isFront] = [[], 0, false];
  }
  return pages;
}

function mayPage({ isEphemeral, keepsAwake }: Actor["agent"]): boolean {
  return !isEphemeral && !keepsAwake;
}

function isStorable({ flags, bytes, offset, crashMarkers }: PendingMessage): boolean {
  if ((flags & FLAG_WANTS_REPLY) !== 0 || crashMarkers > 0) return false;
  return !scheduledAtMs(bytes, offset) && findHeader(bytes, offset, SOCKET_HEADER) === undefined;
}

export interface PagePlan {
  readonly actor: Actor;
  readonly added: readonly (readonly PendingMessage[])[];
  /** Pages whose packs must be emptied. */
  readonly moved: readonly MailPage[];
}

/** Stores the pages, and then replaces the messages of those that are still far from their turns. */
export function* storePages(
  { state, frames }: PartitionProcessor,
  ports: PagePorts,
  plans: readonly PagePlan[],
): Steps {
  const scratch = new BinaryWriter();
  const add = (actor: Actor, content: Buffer): PackSlice =>
    sliceOf(ports.images.addData(actor, (pack) => writeChecked(pack, content)));
  const written = new Map<readonly PendingMessage[], MailPage>();
  const copies = new Map<MailPage, MailPage>();
  for (const { actor, added, moved } of plans) {
    for (const messages of added) {
      yield () => ports.canStore();
      // The bytes of a handled or cancelled message may be in a buffer that was reused.
      if (messages.some(({ consumed }) => consumed)) continue;
      scratch.truncate(0);
      scratch.list(messages, (message) => writeMessage(scratch, message));
      const slice = add(actor, scratch.view(0, scratch.length));
      const [firstSeq, lastSeq] = [messages[0]!.seq, messages.at(-1)!.seq];
      const bytes = sum(messages.map(({ length }) => length));
      written.set(messages, { ...slice, firstSeq, lastSeq, messages: messages.length, bytes });
    }
    for (const page of moved) {
      yield () => ports.canStore();
      // A damaged page stays where it is. Loading it reports the damage.
      const content = yield* orDamage(readSlice(state.images, page));
      if (content instanceof Unreadable || !actor.inbox.pages.includes(page)) continue;
      copies.set(page, { ...page, ...add(actor, content) });
    }
  }
  ports.images.flush();
  const { newest } = state.images;
  yield () => state.images.isDurable(newest);
  // A waiting entry may be about a message far from the front. On a busy partition, entries wait until no more turns begin.
  frames.quiesce();
  yield () => !frames.hasWaiting;
  for (const { actor, added } of plans) {
    const { inbox } = actor;
    inbox.pages = inbox.pages.map((page) => copies.get(page) ?? page);
    const still = added.filter((messages) => written.has(messages) && mayLeave(actor, messages));
    if (still.length > 0)
      pageOut(
        state,
        actor,
        still.map((each) => written.get(each)!),
        still.flat(),
      );
  }
  frames.resume();
}

function mayLeave({ inbox, agent }: Actor, messages: readonly PendingMessage[]): boolean {
  const isUntouched = messages.every(
    ({ consumed, crashMarkers }) => !consumed && crashMarkers === 0,
  );
  const second = inbox.first?.next;
  const hasFront =
    inbox.pages.length > 0 || (second !== undefined && second.seq < messages[0]!.seq);
  return isUntouched && hasFront && mayPage(agent);
}
