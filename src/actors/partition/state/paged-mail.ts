/** Moves the messages of a mailbox between memory and pages. The totals of the agent and the partition include both. */
import { sum } from "../../../base/collections/long-lists.ts";
import type { Actor } from "./actor.ts";
import { ITEM_BYTES } from "./counters-and-settings.ts";
import type { MailPage } from "./message-queue.ts";
import type { PartitionState } from "./partition-state.ts";
import type { PendingMessage } from "./pending-message.ts";

/** Adds the pages that a checkpoint or a sleeper's record lists. Called after the mailbox's other messages are restored. */
export function restorePages(
  state: PartitionState,
  actor: Actor,
  pages: readonly MailPage[],
): void {
  if (pages.length === 0) return;
  actor.inbox.arrange([...actor.inbox], pages);
  countPages(state, actor, 1);
}

/** Removes the messages in pages without reading them. No sender waits for an answer to one of them. */
export function dropPages(state: PartitionState, actor: Actor): void {
  if (actor.inbox.pages.length === 0) return;
  countPages(state, actor, -1);
  actor.inbox.arrange([...actor.inbox], []);
}

function countPages({ counters }: PartitionState, { agent, inbox }: Actor, sign: 1 | -1): void {
  for (const { messages, bytes } of inbox.pages) {
    counters.pending += sign * messages;
    agent.pendingBytes += sign * bytes;
  }
}

/** Replaces the first page by its messages. */
export function pageIn(
  state: PartitionState,
  { inbox }: Actor,
  read: readonly PendingMessage[],
): void {
  inbox.loadPage(read);
  state.counters.grownBytes += memoryOf(read);
}

/** Replaces messages by the durable pages that have them. */
export function pageOut(
  state: PartitionState,
  { inbox }: Actor,
  pages: readonly MailPage[],
  stored: readonly PendingMessage[],
): void {
  // No entry may be written for these objects any more. Loading the page creates new ones.
  for (const message of stored) message.consumed = true;
  const kept = [...inbox].filter(({ consumed }) => !consumed);
  inbox.arrange(kept, [...inbox.pages, ...pages]);
  state.counters.grownBytes -= memoryOf(stored);
}

function memoryOf(messages: readonly PendingMessage[]): number {
  return sum(messages.map(({ length }) => ITEM_BYTES + length));
}
