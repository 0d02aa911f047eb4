/** Decides which messages a subscriber gets. */
import type { MessageEvent, MessageFilter } from "../../contract/watch.ts";
import type { Matching } from "./subscribers.ts";

export const MESSAGE_MATCHING: Matching<MessageFilter, Pick<MessageEvent, "message">> = {
  prefixOf: ({ address = "", replies }) => replies?.actor ?? address.replace(/\/$/, ""),
  addressesOf: ({ message }) => [message.receiver, message.sender],
  matches,
};

function matches(filter: MessageFilter, { message }: Pick<MessageEvent, "message">): boolean {
  const { address = "", performatives = [], conversationId, replies } = filter;
  if (replies && (message.sender !== replies.actor || message.receiver !== replies.client)) {
    return false;
  }
  const isAddressed =
    address === "" || isUnder(message.receiver, address) || isUnder(message.sender, address);
  const isPerformative = performatives.length === 0 || performatives.includes(message.performative);
  const isConversation = conversationId === undefined || message.conversationId === conversationId;
  return isAddressed && isPerformative && isConversation;
}

/** `default/counter/a` is under `default/counter`, but `default/counters/a` is not. */
function isUnder(address: string, prefix: string): boolean {
  return address === prefix || address.startsWith(prefix.endsWith("/") ? prefix : `${prefix}/`);
}
