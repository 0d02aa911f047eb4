package caxton.client;

import caxton.v1.AskResponse;
import caxton.v1.ErrorDetail;
import caxton.v1.Message;
import caxton.v1.OutgoingMessage;
import caxton.v1.SubscribeMessagesRequest;
import caxton.v1.SubscribeMessagesResponse;
import io.grpc.Status;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Asks, with and without the parts of the reply. */
final class Asks {
  /** Time to wait for a first part after a reply that the events are not known to bring. */
  private static final Duration FIRST_PART_WAIT = Duration.ofSeconds(1);

  /** Time without a part after which events that must bring the reply have failed. */
  private static final Duration LAST_PARTS_WAIT = Duration.ofSeconds(30);

  /** Time after which the reader of the parts checks whether the reply has come. */
  private static final Duration REPLY_CHECK = Duration.ofMillis(100);

  private static final String PART = "part";

  private Asks() {}

  static CompletableFuture<Reply> ask(MessageCalls calls, Call call, OutgoingMessage message) {
    return calls.make(call, message, true, answer -> replyOf(answer.getReplied()));
  }

  private static Reply replyOf(AskResponse got) {
    return new Reply(got.getId(), got.getDuplicate(), got.getReply());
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
      OutgoingMessage message =
          question.toBuilder()
              .setId(id)
              .setConversationId(conversation)
              .setSubscriptionToken(events.resumeToken())
              .build();
      CompletableFuture<AskResponse> reply =
          calls.make(call, message, true, answer -> answer.getReplied());
      try {
        String answered = question.getReplyWith().isEmpty() ? id : question.getReplyWith();
        passParts(connection, events, answered, reply, onPart);
        return replyOf(Futures.await(reply));
      } finally {
        reply.cancel(true);
      }
    }
  }

  private static CaxtonException partsMissing(String id, CaxtonException cause) {
    String text =
        "The actor has replied, but parts are missing. Ask again with the id %s to get the reply.";
    ErrorDetail detail =
        ErrorDetail.newBuilder().setCode("DATA_LOSS").setMessage(text.formatted(id)).build();
    return new CaxtonException(detail, Status.DATA_LOSS.withCause(cause), false, true);
  }

  /** Passes on the parts whose inReplyTo is {@code answered}. Throws if some are missing. */
  private static void passParts(
      Connection connection,
      Subscription events,
      String answered,
      CompletableFuture<AskResponse> reply,
      Consumer<Content> onPart) {
    reply.whenComplete(
        (_, failure) -> {
          if (failure != null) {
            events.close();
          }
        });
    // The reply may overtake its parts. They are whole when the events have brought the reply too.
    String lastPartId = null;
    CaxtonException cause = null;
    while (!events.hasEnded()) {
      boolean hasReply = reply.isDone();
      // A reply with the performative of a part shows only by its id.
      if (hasReply && Futures.await(reply).getReply().getId().equals(lastPartId)) {
        return;
      }
      boolean isDue = lastPartId != null || (hasReply && Futures.await(reply).getReplyFollows());
      Duration wait = isDue ? LAST_PARTS_WAIT : FIRST_PART_WAIT;
      Optional<Message> next;
      try {
        next =
            events.poll(hasReply ? wait : REPLY_CHECK).map(SubscribeMessagesResponse::getMessage);
      } catch (CaxtonException failure) {
        if (Thread.currentThread().isInterrupted()) {
          throw failure;
        }
        cause = failure;
        break;
      }
      if (next.isEmpty() && hasReply) {
        break;
      }
      if (next.isPresent() && next.get().getInReplyTo().equals(answered)) {
        if (!next.get().getPerformative().equals(PART)) {
          return;
        }
        onPart.accept(Content.of(next.get()));
        lastPartId = next.get().getId();
      }
    }
    AskResponse answer = Futures.await(reply);
    // Only a stream that is still open can show that there were no parts.
    boolean hasEnded = cause != null || events.hasEnded();
    boolean isDue = lastPartId != null || answer.getReplyFollows() || hasEnded;
    if (isDue && !answer.getReply().getId().equals(lastPartId)) {
      throw connection.isClosed() ? Call.closed(true) : partsMissing(answer.getId(), cause);
    }
  }
}
