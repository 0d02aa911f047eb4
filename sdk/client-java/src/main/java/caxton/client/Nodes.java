package caxton.client;

import io.grpc.ChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.Deadline;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Owns a channel for each endpoint, and chooses the node for each call.
 *
 * <p>All calls go to the same node until it fails, so that a call sees the effects of earlier calls
 * at once. The next node that can be reached then takes its place. The balancers of gRPC would stay
 * with a node that answers that it can't work.
 */
final class Nodes {
  /** Time that a node has to accept a connection before the next one is tried at the same time. */
  private static final Duration HEAD_START = Duration.ofMillis(250);

  /** Time that the last node has to accept a connection. */
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(5);

  /** The window of HTTP/2 must not grow: the renewal of a lease waits behind all data in flight. */
  private static final int WINDOW_BYTES = 1 << 20;

  record Node(String endpoint, ManagedChannel channel) {
    boolean is(ConnectivityState state) {
      return channel.getState(false) == state;
    }

    /** Lets the next use connect at once. The back-off of gRPC would grow to two minutes. */
    void forgetFailure() {
      if (is(ConnectivityState.TRANSIENT_FAILURE)) {
        channel.enterIdle();
      }
    }
  }

  private final List<Node> all;
  private final AtomicInteger current;

  Nodes(List<Endpoint> endpoints, ChannelCredentials credentials, String tlsName, boolean inOrder) {
    all = endpoints.stream().map(each -> nodeOf(each, credentials, tlsName)).toList();
    current = new AtomicInteger(inOrder ? 0 : ThreadLocalRandom.current().nextInt(all.size()));
  }

  int count() {
    return all.size();
  }

  /**
   * Finds the node to call, and passes each node that it tries to {@code note}. If no node can be
   * reached, the result is one to which a call fails with the reason, or empty if none has answered
   * in time.
   */
  CompletableFuture<Optional<Node>> pick(Deadline end, Consumer<Node> note) {
    int first = current.get();
    Node node = all.get(first);
    if (count() == 1 || node.is(ConnectivityState.READY)) {
      node.forgetFailure();
      note.accept(node);
      return CompletableFuture.completedFuture(Optional.of(node));
    }
    List<Node> order = new ArrayList<>(all);
    Collections.rotate(order, -first);
    Search search = new Search(order, end, note);
    search.advance(0);
    return search.result;
  }

  /** Lets the next call go to another node. Does nothing if another node was chosen meanwhile. */
  void leave(Node node) {
    int index = all.indexOf(node);
    current.compareAndSet(index, (index + 1) % count());
  }

  void close() {
    all.forEach(node -> node.channel.shutdownNow());
  }

  private static Node nodeOf(Endpoint endpoint, ChannelCredentials credentials, String tlsName) {
    ManagedChannelBuilder<?> channel =
        Grpc.newChannelBuilderForAddress(endpoint.host(), endpoint.port(), credentials)
            .executor(Futures.THREADS)
            .maxInboundMessageSize(Integer.MAX_VALUE)
            .maxInboundMetadataSize(1 << 16)
            // Notices a lost machine while a call waits. gRPC allows no shorter time between pings.
            .keepAliveTime(10, TimeUnit.SECONDS)
            .keepAliveTimeout(5, TimeUnit.SECONDS);
    // Compares names, because a program with another transport may lack the class.
    if (channel.getClass().getName().startsWith("io.grpc.netty.shaded.")) {
      ((NettyChannelBuilder) channel).flowControlWindow(WINDOW_BYTES);
    }
    if (tlsName != null && endpoint.usesTls()) {
      channel.overrideAuthority(tlsName);
    }
    return new Node(endpoint.text(), channel.build());
  }

  /** Connects to one node after the other, until one has a connection. */
  private final class Search {
    private final CompletableFuture<Optional<Node>> result = new CompletableFuture<>();
    private final AtomicInteger started = new AtomicInteger();
    private final AtomicInteger failed = new AtomicInteger();
    private final List<Node> order;
    private final Deadline end;
    private final Consumer<Node> note;

    Search(List<Node> order, Deadline end, Consumer<Node> note) {
      this.order = order;
      this.end = end;
      this.note = note;
    }

    /** Starts the node at this index unless it was started, or gives up after the last node. */
    void advance(int index) {
      if (result.isDone() || !started.compareAndSet(index, index + 1)) {
        return;
      }
      if (index >= order.size()) {
        result.complete(
            order.stream()
                .filter(node -> node.is(ConnectivityState.TRANSIENT_FAILURE))
                .reduce((_, later) -> later));
        return;
      }
      Node node = order.get(index);
      note.accept(node);
      node.forgetFailure();
      watch(node);
      Duration wait = index == order.size() - 1 ? CONNECT_TIMEOUT : HEAD_START;
      long waitNs = Math.min(wait.toNanos(), end.timeRemaining(TimeUnit.NANOSECONDS));
      Futures.after(Duration.ofNanos(waitNs), () -> advance(index + 1));
    }

    private void watch(Node node) {
      if (result.isDone()) {
        return;
      }
      ConnectivityState state = node.channel.getState(true);
      switch (state) {
        case READY -> {
          current.set(all.indexOf(node));
          result.complete(Optional.of(node));
        }
        // Has an effect only if all nodes that were started have failed.
        case TRANSIENT_FAILURE, SHUTDOWN -> advance(failed.incrementAndGet());
        default -> node.channel.notifyWhenStateChanged(state, () -> watch(node));
      }
    }
  }
}
