package caxton.client;

import caxton.client.Nodes.Node;
import caxton.v1.ErrorDetail;
import caxton.v1.OutgoingMessage;
import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Owns the attempts of one call, which follow one another.
 *
 * <ol>
 *   <li>A call is repeated only if twice has the effect of once, or if it was never sent.
 *   <li>When a node fails, the other nodes are tried without a delay.
 *   <li>No attempt starts after the timeout, a cancellation or the close of the client.
 * </ol>
 */
final class Call {
  private static final long BACKOFF_FIRST_MS = 50;
  private static final long BACKOFF_MAX_MS = 2000;

  /** Largest random extension of a delay, as a fraction. Keeps clients from retrying at once. */
  private static final double JITTER = 0.5;

  /** Longest timeout. The server reads the milliseconds of a deadline as a signed 32-bit number. */
  private static final Duration TIMEOUT_MAX = Duration.ofDays(24);

  private final Connection connection;
  private final boolean isRepeatable;
  private final Set<String> tried = new CopyOnWriteArraySet<>();
  private volatile Deadline end;
  private volatile boolean isSent;
  private volatile boolean isAttemptSent;
  private volatile boolean isCancelled;
  private volatile String token;
  private volatile long attemptStartMs;

  /**
   * Start of the first attempt that may have taken effect, or 0. Only the wall clock runs while the
   * machine sleeps.
   */
  private volatile long uncertainSinceMs;

  private int failures;

  Call(Connection connection, Duration timeout, boolean isRepeatable) {
    if (timeout.isNegative()) {
      throw new IllegalArgumentException("The timeout must be 0 or more, found " + timeout);
    }
    this.connection = connection;
    this.isRepeatable = isRepeatable;
    Duration limited = timeout.compareTo(TIMEOUT_MAX) < 0 ? timeout : TIMEOUT_MAX;
    this.end = Deadline.after(limited.toNanos(), TimeUnit.NANOSECONDS);
  }

  /** Moves the end of the timeout back. */
  void extend(Duration by) {
    end = end.offset(by.toNanos(), TimeUnit.NANOSECONDS);
  }

  long remainingMs() {
    return Math.max(1, end.timeRemaining(TimeUnit.MILLISECONDS));
  }

  boolean isAttemptSent() {
    return isAttemptSent;
  }

  /** Records whether the present attempt has got as far as a connection. */
  void noteAttempt(boolean hasConnection) {
    isAttemptSent = hasConnection;
    if (hasConnection) {
      isSent = true;
    }
  }

  /** Called before the client itself ends a stream, which is then not retried. */
  void noteCancellation() {
    isCancelled = true;
  }

  /** Returns the token of the present attempt. */
  String token() {
    return token;
  }

  /** Called just before an attempt is written. See retry_age_ms in message.proto. */
  OutgoingMessage stamped(OutgoingMessage message) {
    if (uncertainSinceMs == 0) {
      return message;
    }
    long ageMs = Math.max(0, System.currentTimeMillis() - uncertainSinceMs);
    return message.toBuilder().setRetryAgeMs((int) Math.min(ageMs, Integer.MAX_VALUE)).build();
  }

  /** Calls a method with one response. */
  <Q, A> CompletableFuture<A> unary(MethodDescriptor<Q, A> method, Q request) {
    return run(
        node ->
            once(node, method, request, Connection.headersOf(token), Duration.ZERO, same -> same),
        null);
  }

  /**
   * Makes one attempt at a method with one response, which {@code read} converts. In {@code grace},
   * which follows the timeout, the server can still answer.
   */
  <Q, A, T> CompletableFuture<T> once(
      Node node,
      MethodDescriptor<Q, A> method,
      Q request,
      Metadata headers,
      Duration grace,
      Function<A, T> read) {
    CompletableFuture<T> answer = new CompletableFuture<>();
    Deadline deadline = end.offset(grace.toNanos(), TimeUnit.NANOSECONDS);
    ClientCall<Q, A> attempt = create(node, method, deadline);
    ClientCall.Listener<A> listener =
        new ClientCall.Listener<>() {
          private A response;

          @Override
          public void onMessage(A message) {
            response = message;
          }

          @Override
          public void onClose(Status status, Metadata trailers) {
            if (status.isOk() && response != null) {
              answer.complete(read.apply(response));
            } else {
              answer.completeExceptionally(failure(node, status, trailers));
            }
          }
        };
    start(attempt, listener, request, headers);
    answer.whenComplete(
        (response, failure) -> {
          if (answer.isCancelled()) {
            attempt.cancel("The call was cancelled.", null);
          }
        });
    return answer;
  }

  /**
   * Repeats {@code attempt} until it succeeds or must not be repeated. Cancelling the result
   * cancels the attempt. {@code earlier} is the failure of an attempt before these, or null.
   */
  <T> CompletableFuture<T> run(
      Function<Node, CompletableFuture<T>> attempt, CaxtonException earlier) {
    CompletableFuture<T> result = new CompletableFuture<>();
    connection.track(result, () -> result.completeExceptionally(closed(isSent)));
    if (earlier == null) {
      next(attempt, result);
    } else {
      isSent = earlier.isSent();
      retry(attempt, result, earlier);
    }
    return result;
  }

  /** Creates an attempt. {@code deadline} may be null. */
  <Q, A> ClientCall<Q, A> create(Node node, MethodDescriptor<Q, A> method, Deadline deadline) {
    CallOptions options =
        CallOptions.DEFAULT.withDeadline(deadline).withStreamTracerFactory(new SentTracer());
    noteAttempt(false);
    // Keeps the gRPC context of the caller out, which only the first attempt would have.
    Context callers = Context.ROOT.attach();
    try {
      return node.channel().newCall(method, options);
    } finally {
      Context.ROOT.detach(callers);
    }
  }

  <Q, A> void start(ClientCall<Q, A> attempt, ClientCall.Listener<A> listener, Q request) {
    start(attempt, listener, request, Connection.headersOf(token));
  }

  private static <Q, A> void start(
      ClientCall<Q, A> attempt, ClientCall.Listener<A> listener, Q request, Metadata headers) {
    attempt.start(listener, headers);
    attempt.request(2);
    attempt.sendMessage(request);
    attempt.halfClose();
  }

  /** Converts the end of an attempt, and leaves the node if the failure is the node's. */
  CaxtonException failure(Node node, Status status, Metadata trailers) {
    Optional<ErrorDetail> answer = Failures.answerIn(trailers);
    if (answer.isEmpty() && connection.isClosed()) {
      return closed(isSent);
    }
    ErrorDetail detail =
        answer.orElseGet(() -> Failures.onTheWay(status, node.endpoint(), isAttemptSent));
    boolean isLost = answer.isEmpty() && Failures.isOfConnection(status, isAttemptSent);
    if (answer.isEmpty() && !isLost && !isCancelled && Failures.isCutOff(status)) {
      detail = detail.toBuilder().setRetryable(true).build();
    }
    if (uncertainSinceMs == 0 && isAttemptSent && !detail.getNoEffect()) {
      uncertainSinceMs = attemptStartMs;
    }
    if (isLost || status.getCode() == Status.Code.UNAVAILABLE) {
      connection.nodes.leave(node);
    }
    Status lost =
        Status.UNAVAILABLE.withDescription(status.getDescription()).withCause(status.getCause());
    return exception(detail, isLost ? lost : status, answer.isPresent());
  }

  private CaxtonException exception(ErrorDetail detail, Status status, boolean isAnswer) {
    boolean isOfNode = !isAnswer || status.getCode() == Status.Code.UNAVAILABLE;
    String others = isOfNode && tried.size() > 1 ? " Tried: " + String.join(", ", tried) + "." : "";
    ErrorDetail named =
        detail.toBuilder()
            .setMessage(detail.getMessage() + others)
            .setNoEffect(uncertainSinceMs == 0)
            .build();
    return new CaxtonException(named, status, isAnswer, isSent || isAnswer);
  }

  static CaxtonException closed(boolean isSent) {
    Status status = Status.CANCELLED.withDescription("The client is closed.");
    ErrorDetail.Builder detail = Failures.onTheWay(status, "", isSent).toBuilder();
    return new CaxtonException(detail.setNoEffect(!isSent).build(), status, false, isSent);
  }

  private <T> void next(Function<Node, CompletableFuture<T>> attempt, CompletableFuture<T> result) {
    if (result.isDone()) {
      return;
    }
    connection
        .nodes
        .pick(end, node -> tried.add(node.endpoint()))
        .thenApply(node -> node.isEmpty() ? node : withToken(node))
        .thenAccept(
            node -> {
              if (result.isDone()) {
                return;
              }
              attemptStartMs = System.currentTimeMillis();
              CompletableFuture<T> outcome = node.map(attempt).orElseGet(this::unreached);
              result.whenComplete((_, _) -> outcome.cancel(true));
              outcome.whenComplete(
                  (value, failure) -> {
                    if (failure instanceof CaxtonException ours) {
                      retry(attempt, result, ours);
                    } else if (failure == null
                        && !result.complete(value)
                        && value instanceof ServerStream<?> unwanted) {
                      unwanted.cancel();
                    }
                  });
            })
        .whenComplete(
            (_, bug) -> {
              if (bug != null) {
                result.completeExceptionally(bug.getCause());
              }
            });
  }

  /** Gets the token, and passes the node on. The program's function may read thread-locals. */
  private Optional<Node> withToken(Optional<Node> node) {
    token = connection.token();
    return node;
  }

  private <T> CompletableFuture<T> unreached() {
    Status status = Status.UNAVAILABLE.withDescription("No connection in time");
    String last = tried.stream().reduce((_, later) -> later).orElseThrow();
    return CompletableFuture.failedFuture(
        exception(Failures.onTheWay(status, last, false), status, false));
  }

  private <T> void retry(
      Function<Node, CompletableFuture<T>> attempt,
      CompletableFuture<T> result,
      CaxtonException failure) {
    delayAfter(failure)
        .filter(delay -> delay.toNanos() < end.timeRemaining(TimeUnit.NANOSECONDS))
        .ifPresentOrElse(
            delay -> Futures.after(delay, () -> next(attempt, result)),
            () -> result.completeExceptionally(failure));
  }

  /** Returns the delay before the next attempt, or nothing if the call must not be repeated. */
  private Optional<Duration> delayAfter(CaxtonException failure) {
    if (failure.isSent() && !isRepeatable) {
      return Optional.empty();
    }
    int nodeCount = failure.status() == Status.Code.UNAVAILABLE ? connection.nodes.count() : 1;
    if (++failures % nodeCount != 0) {
      return Optional.of(Duration.ZERO);
    }
    int round = failures / nodeCount;
    if (!failure.isRetryable() || round >= connection.attemptsMax) {
      return Optional.empty();
    }
    long ownMs = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS << Math.min(round - 1, 10));
    long delayMs = failure.retryAfter().isZero() ? ownMs : failure.retryAfter().toMillis();
    double factor = 1 + ThreadLocalRandom.current().nextDouble(JITTER);
    return Optional.of(Duration.ofMillis((long) (delayMs * factor)));
  }

  /** Notices that an attempt got a stream on a connection. */
  private final class SentTracer extends ClientStreamTracer.Factory {
    @Override
    public ClientStreamTracer newClientStreamTracer(
        ClientStreamTracer.StreamInfo info, Metadata headers) {
      return new ClientStreamTracer() {
        @Override
        public void streamCreated(Attributes transport, Metadata sentHeaders) {
          noteAttempt(true);
        }
      };
    }
  }
}
