package caxton.client;

import caxton.v1.AskResponse;
import caxton.v1.Message;
import caxton.v1.OutgoingMessage;
import caxton.v1.SubscribeMessagesRequest;
import caxton.v1.SubscribeMessagesResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Asks, with and without the parts of the reply. */
final class Asks {
  /** Time to wait for a first part after the reply itself. */
  private static final Duration FIRST_PART_WAIT = Duration.ofSeconds(1);

  /** Time to wait for a further part. The events then bring the reply too, but may lag. */
  private static final Duration LAST_PARTS_WAIT = Duration.ofSeconds(30);

  /** Time after which the reader of the parts checks whether the reply has come. */
  private static final Duration REPLY_CHECK = Duration.ofMillis(100);

  private static final String PART = "part";

  private Asks() {}

  static CompletableFuture<Reply> ask(MessageCalls calls, Call call, OutgoingMessage message) {
    return calls.make(
        call,
        message,
        true,
        answer -> {
          AskResponse got = answer.getReplied();
          return new Reply(got.getId(), got.getDuplicate(), got.getReply());
        });
  }

  /** Subscribes to the parts, asks, and passes the parts on until the reply is complete. */
  static Reply askWithParts(
      Connection connection,
      MessageCalls calls,
      OutgoingMessage question,
      Duration timeout,
      Consumer<Content> onPart) {
    String id = question.getId().isEmpty() ? UUID.randomUUID().toString() : question.getId();
    String conversation =
        question.getConversationId().isEmpty() ? id : question.getConversationId();
    SubscribeMessagesRequest filter =
        SubscribeMessagesRequest.newBuilder()
            .setConversationId(conversation)
            .setRepliesFrom(question.getReceiver())
            .setClient(question.getClient())
            // Nodes of earlier releases ignore repliesFrom.
            .setAddress(question.getReceiver())
            .build();
    Call call = new Call(connection, timeout, true);
    try (Subscription events = new Subscription(connection, filter, timeout)) {
      CompletableFuture<Reply> reply =
          ask(calls, call, question.toBuilder().setId(id).setConversationId(conversation).build());
      try {
        String answered = question.getReplyWith().isEmpty() ? id : question.getReplyWith();
        passParts(events, answered, reply, onPart);
        return Futures.await(reply);
      } finally {
        reply.cancel(true);
      }
    }
  }

  /** Passes on the parts whose inReplyTo is {@code answered}. */
  private static void passParts(
      Subscription events, String answered, CompletableFuture<?> reply, Consumer<Content> onPart) {
    reply.whenComplete(
        (value, failure) -> {
          if (failure != null) {
            events.close();
          }
        });
    // The reply may overtake the last parts. It comes with the events too, unless the agent is
    // ephemeral.
    Duration wait = FIRST_PART_WAIT;
    while (!events.hasEnded()) {
      boolean hasReply = reply.isDone();
      Optional<Message> next =
          events.poll(hasReply ? wait : REPLY_CHECK).map(SubscribeMessagesResponse::getMessage);
      if (next.isEmpty() && hasReply) {
        return;
      }
      if (next.isPresent() && next.get().getInReplyTo().equals(answered)) {
        if (!next.get().getPerformative().equals(PART)) {
          return;
        }
        onPart.accept(Content.of(next.get()));
        wait = LAST_PARTS_WAIT;
      }
    }
  }
}
