package caxton.client;

import caxton.client.Nodes.Node;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** One attempt of a method that streams. Asks the node for an event when one was taken. */
final class ServerStream<E> extends ClientCall.Listener<E> {
  private static final Metadata.Key<String> RESUME_TOKEN =
      Metadata.Key.of("caxton-resume-token", Metadata.ASCII_STRING_MARSHALLER);

  private final Call call;
  private final Node node;
  private final ClientCall<?, E> attempt;
  private final CompletableFuture<ServerStream<E>> opened = new CompletableFuture<>();

  /** Has the events, and then an empty entry for the end. */
  private final BlockingQueue<Optional<E>> events = new LinkedBlockingQueue<>();

  private volatile String startToken = "";
  private volatile long openedNs = System.nanoTime();
  private volatile CaxtonException failure;
  private volatile boolean hasEnded;

  private ServerStream(Call call, Node node, ClientCall<?, E> attempt) {
    this.call = call;
    this.node = node;
    this.attempt = attempt;
  }

  /** Starts a stream. The future completes when the node has confirmed the start. */
  static <Q, E> CompletableFuture<ServerStream<E>> open(
      Call call, Node node, MethodDescriptor<Q, E> method, Q request) {
    ClientCall<Q, E> attempt = call.create(node, method, null);
    ServerStream<E> stream = new ServerStream<>(call, node, attempt);
    call.start(attempt, stream, request);
    stream.opened.whenComplete(
        (_, _) -> {
          if (stream.opened.isCancelled()) {
            stream.cancel();
          }
        });
    return stream.opened;
  }

  /** Returns the next event, or nothing at the end of the stream or of {@code wait}. */
  Optional<E> poll(Duration wait) throws InterruptedException {
    Optional<E> event = hasEnded ? null : events.poll(wait.toNanos(), TimeUnit.NANOSECONDS);
    if (event == null) {
      return Optional.empty();
    }
    if (event.isPresent()) {
      attempt.request(1);
      return event;
    }
    hasEnded = true;
    if (failure != null) {
      throw failure;
    }
    return event;
  }

  /** Returns true once {@link #poll} has reached the end. */
  boolean hasEnded() {
    return hasEnded;
  }

  /** Returns the token of the position at which the stream started. It may be empty. */
  String startToken() {
    return startToken;
  }

  Duration age() {
    return Duration.ofNanos(System.nanoTime() - openedNs);
  }

  synchronized void cancel() {
    call.noteCancellation();
    attempt.cancel("The stream is closed.", null);
  }

  @Override
  public void onHeaders(Metadata headers) {
    startToken = Optional.ofNullable(headers.get(RESUME_TOKEN)).orElse("");
    openedNs = System.nanoTime();
    opened.complete(this);
  }

  @Override
  public void onMessage(E event) {
    events.add(Optional.of(event));
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    if (status.isOk()) {
      opened.complete(this);
    } else {
      failure = call.failure(node, status, trailers);
      opened.completeExceptionally(failure);
    }
    events.add(Optional.empty());
  }
}
