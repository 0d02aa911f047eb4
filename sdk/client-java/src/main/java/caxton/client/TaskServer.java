package caxton.client;

import caxton.client.Nodes.Node;
import caxton.v1.ServeTasksRequest;
import caxton.v1.ServeTasksResponse;
import caxton.v1.TaskReport;
import caxton.v1.TaskServiceGrpc;
import caxton.v1.TaskTerms;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Runs the tasks of a queue in the background. Its threads don't keep the JVM alive, so call {@link
 * #await}. Problems that don't stop it go to the {@link System.Logger} caxton.client.
 *
 * <p>ServeTasks in task.proto has the rules.
 */
public final class TaskServer implements AutoCloseable {
  static final System.Logger LOG = System.getLogger("caxton.client");

  private static final Duration LEASE_DEFAULT = Duration.ofSeconds(30);
  private static final long BACKOFF_FIRST_MS = 50;

  /** Time that the default lease lasts after a stream has broken. */
  private static final Duration BROKEN_LEASE = Duration.ofSeconds(5);

  /** Below BROKEN_LEASE. */
  private static final long BACKOFF_MAX_MS = 1000;

  /** Time between the checks for a due heartbeat, for lapsed leases and for a silent node. */
  private static final Duration CHECK = Duration.ofMillis(100);

  /**
   * Time for which a stop waits for answers after its last handler. Without an abort it waits for a
   * lease, if that is longer.
   */
  private static final Duration STOP_WAIT = Duration.ofSeconds(5);

  private final Connection connection;
  private final String queue;
  private final TaskHandler handler;
  private final Duration lease;
  private final ServeTasksRequest offer;
  private final CompletableFuture<Void> admitted = new CompletableFuture<>();
  private final CompletableFuture<Void> closed = new CompletableFuture<>();

  /** Its lock also guards the following fields, and the streams. */
  private final Leases leases = new Leases();

  /** Null between streams. */
  private TaskStream stream;

  private int streams;

  /** Number of the streams that have ended since the last admission. */
  private int failures;

  /** Start of a stop's wait for a node. Reset while handlers run, and by each answer. */
  private long busyNs = System.nanoTime();

  private boolean isDraining;
  private boolean isAborting;

  TaskServer(Connection connection, String queue, TaskHandler handler, ServeOptions options) {
    String[] names = queue.split("/", -1);
    if (names.length != 2) {
      throw new IllegalArgumentException("A queue is named namespace/name, not \"" + queue + "\"");
    }
    this.connection = connection;
    this.queue = queue;
    this.handler = Objects.requireNonNull(handler, "handler");
    lease = options.lease().isZero() ? LEASE_DEFAULT : options.lease();
    // InetAddress would ask DNS for the host's name, which can block for seconds.
    String host = System.getenv().getOrDefault("HOSTNAME", "java").replaceAll("[^\\w.-]", "");
    int random = ThreadLocalRandom.current().nextInt();
    offer =
        ServeTasksRequest.newBuilder()
            .setNamespace(names[0])
            .setQueue(names[1])
            .setProgram("%.64s-%s-%08x".formatted(host, ProcessHandle.current().pid(), random))
            .setSlots(options.slots())
            .setQueueSlots(options.queueSlots())
            .setLeaseMs((int) options.lease().toMillis())
            .setTakesPieces(true)
            .build();
    connection.track(closed, () -> finish(null));
    Futures.THREADS.execute(this::open);
    Futures.after(CHECK, this::check);
  }

  /** Returns when a node has first admitted the program. Throws like {@link #await}. */
  public void awaitReady() {
    Futures.await(CompletableFuture.anyOf(admitted, closed));
  }

  /**
   * Returns when the server has stopped, or the client is closed. Throws if a node refuses the
   * program for good, such as for a missing permission. Until a stop, it waits for any outage.
   */
  public void await() {
    Futures.await(closed.copy());
  }

  /**
   * Takes no further tasks, and returns when the running ones have ended and their results are
   * durable. If no node confirms a result within a lease, it drops the rest with a warning. A
   * handler must not call it, because it would wait for itself.
   */
  @Override
  public void close() {
    stop(false);
  }

  /** Like {@link #close}, but also interrupts the handlers, and waits only 5 s for a node. */
  public void abort() {
    stop(true);
  }

  private void stop(boolean aborts) {
    synchronized (leases) {
      isDraining = true;
      isAborting |= aborts;
      if (aborts) {
        leases.abortAll();
      }
      if (stream != null) {
        stream.heartbeat();
        stream.write();
      } else if (isDone()) {
        finish(null);
      }
    }
    // Only await reports a refusal: try-with-resources can't take the same exception twice.
    Futures.await(closed.exceptionally(_ -> null));
  }

  /** Returns true when the program has stopped. It starts no task after that. */
  private boolean isDone() {
    return closed.isDone() || isDraining && leases.isEmpty();
  }

  private void finish(Throwable failure) {
    synchronized (leases) {
      leases.abortAll();
      if (failure == null) {
        closed.complete(null);
      } else {
        // The program may never wait for this failure.
        LOG.log(Level.ERROR, queue + ": stopped serving: " + failure);
        closed.completeExceptionally(failure);
      }
    }
  }

  private void open() {
    if (closed.isDone()) {
      return;
    }
    Call call = new Call(connection, connection.timeout, false);
    // The end of a stream is a result, so that the call leaves the retry to this class.
    call.run(node -> new TaskStream(call, node).start(), null)
        .whenComplete((reason, failure) -> ended(failure == null ? reason : failure));
  }

  private void ended(Throwable reason) {
    synchronized (leases) {
      boolean wasAdmitted = stream != null && stream.terms != null;
      stream = null;
      if (isDone() || connection.isClosed()) {
        finish(null);
      } else if (reason instanceof CaxtonException ours && mayPass(ours, wasAdmitted)) {
        leases.forgetWrites();
        // The reason may change, so this repeats about once a minute.
        if (++failures % 100 == 2) {
          LOG.log(Level.WARNING, queue + ": can't serve, and keeps trying: " + ours);
        }
        long delayMs = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS << Math.min(failures - 1, 10));
        long jitteredMs = ThreadLocalRandom.current().nextLong(delayMs / 2, delayMs);
        Futures.after(Duration.ofMillis(jitteredMs), this::open);
      } else {
        finish(reason);
      }
    }
  }

  private boolean mayPass(CaxtonException failure, boolean wasAdmitted) {
    return switch (failure.status()) {
      // A node ends a stream when its token expires. A refusal of the next token is final.
      case UNAUTHENTICATED -> wasAdmitted && connection.renewsToken;
      case UNAVAILABLE, DEADLINE_EXCEEDED -> true;
      default -> failure.isRetryable();
    };
  }

  private void check() {
    synchronized (leases) {
      if (closed.isDone()) {
        return;
      }
      leases.abortLapsed(lease);
      if (stream != null) {
        stream.check();
      }
      finishIfOverdue();
    }
    Futures.after(CHECK, this::check);
  }

  private void finishIfOverdue() {
    if (!isDraining || leases.isAnyRunning()) {
      busyNs = System.nanoTime();
    }
    long idleNs = System.nanoTime() - busyNs;
    if (idleNs <= Math.max(STOP_WAIT.toNanos(), isAborting ? 0 : lease.toNanos())) {
      return;
    }
    if (!leases.isEmpty()) {
      String text = "%s: stopped without a node's answer: %d results or errors may be lost";
      LOG.log(Level.WARNING, text.formatted(queue, leases.size()));
    }
    finish(null);
    if (stream != null) {
      stream.cancel();
    }
  }

  private void start(caxton.v1.Task offered, int resultBytesMax) {
    if (isAborting) {
      leases.holdUnstarted(offered.getLease());
      return;
    }
    Task task = new Task(offered, this::report);
    leases.add(offered.getLease(), task);
    try {
      Futures.THREADS.execute(() -> task.run(handler, resultBytesMax));
    } catch (OutOfMemoryError noThread) {
      task.fail(noThread);
    }
  }

  private void report(TaskReport report) {
    synchronized (leases) {
      leases.keep(report);
      if (stream != null) {
        stream.write();
      }
    }
  }

  /** One stream of ServeTasks. It has no effect once it is not the server's stream. */
  private final class TaskStream extends ClientCall.Listener<ServeTasksResponse> {
    private final CompletableFuture<CaxtonException> reason = new CompletableFuture<>();
    private final Call call;
    private final Node node;
    private final ClientCall<ServeTasksRequest, ServeTasksResponse> attempt;

    private final Pieces pieces = new Pieces();

    /** Null until the node has admitted the stream. */
    private TaskTerms terms;

    private long heardNs = System.nanoTime();
    private long heartbeatNs = heardNs;
    private boolean isHalfClosed;

    TaskStream(Call call, Node node) {
      this.call = call;
      this.node = node;
      attempt = call.create(node, TaskServiceGrpc.getServeTasksMethod(), null);
    }

    CompletableFuture<CaxtonException> start() {
      synchronized (leases) {
        if (isDone()) {
          return CompletableFuture.completedFuture(null);
        }
        stream = this;
        attempt.start(this, Connection.headersOf(call.token()));
        attempt.request(Integer.MAX_VALUE);
        attempt.sendMessage(renewal().mergeFrom(offer).setStream(++streams).build());
      }
      return reason;
    }

    void heartbeat() {
      if (!isHalfClosed) {
        heartbeatNs = System.nanoTime();
        attempt.sendMessage(renewal().build());
      }
    }

    private ServeTasksRequest.Builder renewal() {
      return ServeTasksRequest.newBuilder().addAllHeld(leases.held()).setDraining(isDraining);
    }

    /** Writes the due reports, as far as the connection takes them. */
    void write() {
      while (!isHalfClosed && terms != null && leases.hasReports() && attempt.isReady()) {
        attempt.sendMessage(leases.takeReports(pieces, terms.getPieceBytes()));
      }
      // After done, the node would repeat the tasks of a closed client, as if they had not begun.
      if (!isHalfClosed && isDraining && leases.isEmpty()) {
        isHalfClosed = true;
        attempt.sendMessage(ServeTasksRequest.newBuilder().setDone(true).build());
        attempt.halfClose();
      }
    }

    void check() {
      long quietNs = System.nanoTime() - heartbeatNs;
      if (!endIfSilent() && terms != null && quietNs >= terms.getHeartbeatMs() * 1_000_000L) {
        heartbeat();
      }
    }

    private boolean endIfSilent() {
      boolean isSilent = System.nanoTime() - heardNs > lease.toNanos() / 2;
      if (isSilent) {
        cancel();
      }
      return isSilent;
    }

    void cancel() {
      attempt.cancel("The node does not answer.", null);
      onClose(Status.UNAVAILABLE, new Metadata());
    }

    @Override
    public void onReady() {
      synchronized (leases) {
        if (stream == this) {
          write();
        }
      }
    }

    @Override
    public void onMessage(ServeTasksResponse response) {
      synchronized (leases) {
        // After a pause of this process, the buffered tasks may have lost their leases.
        if (stream != this || endIfSilent()) {
          return;
        }
        heardNs = System.nanoTime();
        if (response.hasTerms()) {
          terms = response.getTerms();
          failures = 0;
          admitted.complete(null);
        }
        long late = leases.answered(response, offer.getLeaseMs() == 0 ? BROKEN_LEASE : lease);
        // A stop waits for as long as its reports make progress, or a large result is on its way.
        boolean isOnItsWay =
            !isAborting && leases.hasLargeResult(response.getRenewedList(), terms.getPieceBytes());
        if (isOnItsWay || response.getAcceptedCount() + response.getRefusedCount() > 0) {
          busyNs = System.nanoTime();
        }
        if (late > 0) {
          String why = " results may have come too late: their leases had lapsed";
          LOG.log(Level.WARNING, queue + ": " + late + why);
        }
        if (!isDone()) {
          for (caxton.v1.Task item : response.getTasksList()) {
            caxton.v1.Task offered = pieces.join(item);
            if (offered != null) {
              TaskServer.this.start(offered, terms.getResultBytesMax());
            }
          }
        }
        write();
      }
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      synchronized (leases) {
        if (stream == this) {
          isHalfClosed = true;
          Status failed = status.isOk() ? Status.UNAVAILABLE : status;
          reason.complete(call.failure(node, failed, trailers));
        }
      }
    }
  }
}
