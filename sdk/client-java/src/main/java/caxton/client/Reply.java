package caxton.client;

import caxton.v1.Message;

/**
 * The reply of an actor.
 *
 * @param id the id of the message that was sent
 * @param isDuplicate true if a message with this id was accepted before. This is then its reply
 * @param message the reply with all its fields
 */
public record Reply(String id, boolean isDuplicate, Message message) {
  /** Returns the content, decoded as UTF-8. */
  public String text() {
    return message.getContent().toStringUtf8();
  }

  /** Returns a copy of the content. */
  public byte[] bytes() {
    return message.getContent().toByteArray();
  }
}
