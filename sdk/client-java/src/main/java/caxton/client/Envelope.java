package caxton.client;

import caxton.v1.OutgoingMessage;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Consumer;

/** A message to send or ask, with the options of its call. Immutable: methods return a copy. */
public final class Envelope {
  private final OutgoingMessage message;

  /** Null for the timeout of the client. */
  private final Duration timeout;

  private Envelope(OutgoingMessage message, Duration timeout) {
    this.message = message;
    this.timeout = timeout;
  }

  static String checked(String receiver) {
    // In UTF-8, all such keys would be the same.
    if (!StandardCharsets.UTF_8.newEncoder().canEncode(receiver)) {
      throw new IllegalArgumentException("The receiver has half of a surrogate pair.");
    }
    return receiver;
  }

  /** Returns a message to the actor namespace/agent/key. */
  public static Envelope to(String receiver, Content content) {
    OutgoingMessage.Builder message = OutgoingMessage.newBuilder().setReceiver(checked(receiver));
    return new Envelope(
        message.setContent(content.data()).setContentType(content.type()).build(), null);
  }

  /** Returns a message with text to the actor namespace/agent/key. */
  public static Envelope to(String receiver, String text) {
    return to(receiver, Content.ofText(text));
  }

  /** Sets the id, so that the message can be sent again later. By default, each call makes one. */
  public Envelope withId(String id) {
    return with(fields -> fields.setId(id));
  }

  /** Sets the time of the call, including its retries. */
  public Envelope withTimeout(Duration timeout) {
    return new Envelope(message, Objects.requireNonNull(timeout, "timeout"));
  }

  /** Sets other fields, such as the performative, the conversation or headers. */
  public Envelope with(Consumer<OutgoingMessage.Builder> fields) {
    OutgoingMessage.Builder copy = message.toBuilder();
    fields.accept(copy);
    return new Envelope(copy.build(), timeout);
  }

  Duration timeoutOr(Duration usual) {
    return Objects.requireNonNullElse(timeout, usual);
  }

  /** Returns the message, with the name of the client unless it has another. */
  OutgoingMessage completed(String client) {
    boolean isComplete = client.isEmpty() || !message.getClient().isEmpty();
    return isComplete ? message : message.toBuilder().setClient(client).build();
  }
}
