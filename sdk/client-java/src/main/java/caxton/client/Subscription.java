package caxton.client;

import caxton.v1.MessageServiceGrpc;
import caxton.v1.SubscribeMessagesRequest;
import caxton.v1.SubscribeMessagesResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;

/**
 * A stream of messages that continues after its last message when the node was lost. It fails if an
 * interruption lasts longer than the timeout of the client.
 */
public final class Subscription extends EventStream<SubscribeMessagesResponse> {
  private final Connection connection;
  private final SubscribeMessagesRequest filter;
  private volatile String resumeToken;
  private volatile CompletableFuture<ServerStream<SubscribeMessagesResponse>> reopening;

  /** Has the attempts since the last interruption. Null if a message has come since. */
  private Call recovery;

  /** Blocks until a node has started the stream, and tries that for {@code timeout}. */
  Subscription(Connection connection, SubscribeMessagesRequest filter, Duration timeout) {
    super(Futures.await(open(new Call(connection, timeout, true), filter, null)));
    this.connection = connection;
    this.filter = filter;
    resumeToken = filter.getResumeToken().isEmpty() ? source.startToken() : filter.getResumeToken();
  }

  /**
   * Returns the token with which a new subscription continues after the last message that was read,
   * or at the start of this subscription if there was none.
   */
  public String resumeToken() {
    return resumeToken;
  }

  @Override
  public void close() {
    super.close();
    if (reopening != null) {
      reopening.cancel(true);
    }
  }

  /** Lets {@code wait} begin again after an interruption. */
  @Override
  Optional<SubscribeMessagesResponse> poll(Duration wait) {
    while (!isClosed()) {
      try {
        Optional<SubscribeMessagesResponse> event = super.poll(wait);
        event.ifPresent(this::received);
        return event;
      } catch (CaxtonException failure) {
        // Without a token, a new stream would miss messages.
        if (isClosed() || resumeToken.isEmpty()) {
          throw failure;
        }
        resume(failure);
      }
    }
    return Optional.empty();
  }

  private void received(SubscribeMessagesResponse event) {
    recovery = null;
    if (!event.getResumeToken().isEmpty()) {
      resumeToken = event.getResumeToken();
    }
  }

  private void resume(CaxtonException failure) {
    // Streams that fail soon after their start share one timeout, which runs only between them.
    if (recovery == null || source.age().compareTo(connection.timeout) >= 0) {
      recovery = new Call(connection, connection.timeout, true);
    } else {
      recovery.extend(source.age());
    }
    // A node ends a stream when its token expires. If the next token is refused, opening fails.
    boolean isRenewable = connection.renewsToken && failure.code().equals("UNAUTHENTICATED");
    SubscribeMessagesRequest request = filter.toBuilder().setResumeToken(resumeToken).build();
    reopening = open(recovery, request, isRenewable ? null : failure);
    try {
      if (!isClosed()) {
        source = Futures.await(reopening);
      }
    } catch (CancellationException closedMeanwhile) {
      return;
    }
    // Another thread may have closed the subscription before it could see the new stream.
    if (isClosed() && !reopening.cancel(true)) {
      reopening.thenAccept(ServerStream::cancel);
    }
  }

  private static CompletableFuture<ServerStream<SubscribeMessagesResponse>> open(
      Call call, SubscribeMessagesRequest request, CaxtonException earlier) {
    return call.run(
        node ->
            ServerStream.open(call, node, MessageServiceGrpc.getSubscribeMessagesMethod(), request),
        earlier);
  }
}
