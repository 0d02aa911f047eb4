package caxton.client;

import io.grpc.Metadata;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** The state that the calls of a client share. Owns the calls in flight, and ends them on close. */
final class Connection {
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

  final Nodes nodes;
  final Duration timeout;
  final int attemptsMax;

  /** True if a later call may have another token. */
  final boolean renewsToken;

  private final Supplier<String> tokens;
  private final Set<Runnable> inFlight = ConcurrentHashMap.newKeySet();
  private volatile boolean isClosed;

  Connection(
      Nodes nodes,
      Duration timeout,
      int attemptsMax,
      Supplier<String> tokens,
      boolean renewsToken) {
    this.nodes = nodes;
    this.timeout = timeout;
    this.attemptsMax = attemptsMax;
    this.tokens = tokens;
    this.renewsToken = renewsToken;
  }

  /** Returns the token of the moment, which is empty if the client has none. */
  String token() {
    return tokens.get();
  }

  static Metadata headersOf(String token) {
    Metadata headers = new Metadata();
    if (!token.isEmpty()) {
      headers.put(AUTHORIZATION, "Bearer " + token);
    }
    return headers;
  }

  /** Runs {@code onClose} if the client is closed before {@code call} is done. */
  void track(CompletableFuture<?> call, Runnable onClose) {
    inFlight.add(onClose);
    call.whenComplete((_, _) -> inFlight.remove(onClose));
    if (isClosed) {
      onClose.run();
    }
  }

  boolean isClosed() {
    return isClosed;
  }

  void close() {
    isClosed = true;
    inFlight.forEach(Runnable::run);
    nodes.close();
  }
}
