package caxton.client;

import caxton.v1.TaskReport;
import caxton.v1.TaskReportKind;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/** The input of a task, and the facts of this attempt. Any thread may use it. */
public final class Task {
  private static final int PROGRESS_BYTES_MAX = 16 * 1024;
  private static final int ERROR_CHARACTERS_MAX = 2000;

  /** Bounds the search of a failure, whose {@code getCause} can make causes without end. */
  private static final int NESTED_ERRORS_MAX = 100_000;

  private final caxton.v1.Task offered;
  private final Consumer<TaskReport> reports;

  /** Private, because a handler may lock its task for long. */
  private final Object lock = new Object();

  /** The thread of the handler, while that runs. */
  private Thread thread;

  private volatile String cancelReason;

  Task(caxton.v1.Task offered, Consumer<TaskReport> reports) {
    this.offered = offered;
    this.reports = reports;
  }

  /** Returns the input. */
  public Content content() {
    return new Content(offered.getContent(), offered.getContentType());
  }

  /** Returns the input, decoded as UTF-8. */
  public String text() {
    return content().text();
  }

  /**
   * Returns a key that is the same in all attempts. Store it with the task's effect, so that a
   * retry can detect that the work is done.
   */
  public String idempotencyKey() {
    return offered.getIdempotencyKey();
  }

  /** Returns 1 for the first attempt. */
  public int attempt() {
    return offered.getAttempt();
  }

  /** Returns the address of the actor that waits for the result. */
  public String sender() {
    return offered.getSender();
  }

  /** Returns the time from the start after which the node ends the attempt. */
  public Optional<Duration> timeout() {
    return Optional.of(Duration.ofMillis(offered.getTimeoutMs())).filter(time -> !time.isZero());
  }

  /** Returns the W3C trace context, if the task is traced. */
  public Optional<String> traceparent() {
    return Optional.of(offered.getTraceparent()).filter(text -> !text.isEmpty());
  }

  /** Returns the newest progress of earlier attempts. */
  public Optional<Content> lastProgress() {
    return Optional.of(new Content(offered.getProgress(), offered.getProgressContentType()))
        .filter(progress -> !progress.type().isEmpty());
  }

  /** Returns true once the handler's thread is interrupted. Unlike that flag, it stays true. */
  public boolean isCancelled() {
    return cancelReason != null;
  }

  /** Returns why the handler's thread was interrupted. */
  public Optional<String> cancelReason() {
    return Optional.ofNullable(cancelReason);
  }

  /** Reports progress of at most 16 KiB to the agent and to later attempts. */
  public void progress(Content content) {
    if (content.data().size() > PROGRESS_BYTES_MAX) {
      throw new IllegalArgumentException(
          "Progress can have %d bytes, not %d."
              .formatted(PROGRESS_BYTES_MAX, content.data().size()));
    }
    reports.accept(reportOf(TaskReportKind.TASK_REPORT_KIND_PROGRESS, content));
  }

  void cancel(String reason) {
    synchronized (lock) {
      if (!isCancelled()) {
        cancelReason = reason;
        Optional.ofNullable(thread).ifPresent(Thread::interrupt);
      }
    }
  }

  /** Runs the handler on this thread, and makes one final report however the handler ends. */
  void run(TaskHandler handler, int resultBytesMax) {
    TaskReport report;
    try {
      Content result = interruptibly(handler);
      if (isCancelled()) {
        throw new TaskInterruption("the handler returned after its abort: " + cancelReason);
      }
      report = resultOf(result, resultBytesMax);
    } catch (Throwable failure) {
      report = failureOf(failure, isCancelled());
    }
    reports.accept(report);
  }

  /** Ends an attempt whose handler could not start. */
  void fail(Throwable failure) {
    reports.accept(failureOf(failure, isCancelled()));
  }

  private Content interruptibly(TaskHandler handler) throws Exception {
    synchronized (lock) {
      thread = Thread.currentThread();
      if (isCancelled()) {
        thread.interrupt();
      }
    }
    try {
      return Objects.requireNonNullElse(handler.handle(this), Content.ofText(""));
    } finally {
      synchronized (lock) {
        thread = null;
        Thread.interrupted();
      }
    }
  }

  private TaskReport resultOf(Content result, int bytesMax) {
    try {
      if (result.data().size() > bytesMax) {
        throw new IllegalArgumentException(
            "The content has %d bytes; limits.messageBytesMax is %d."
                .formatted(result.data().size(), bytesMax));
      }
      return reportOf(TaskReportKind.TASK_REPORT_KIND_SUCCEEDED, result);
    } catch (RuntimeException refusal) {
      // A retry would repeat the work, and fail in the same way.
      return failureOf(
          new TaskRejection("it has run, but its result is refused: " + refusal), false);
    }
  }

  private TaskReport failureOf(Throwable failure, boolean isAborted) {
    TaskReportKind kind = TaskReportKind.TASK_REPORT_KIND_FAILED;
    List<Throwable> failures = nested(failure, Task::partsOf);
    // An interruption wins, because the other kinds deny that the work may have taken effect.
    if (isAborted || failures.stream().anyMatch(TaskInterruption.class::isInstance)) {
      kind = TaskReportKind.TASK_REPORT_KIND_INTERRUPTED;
    } else if (nested(failure, Task::wrappedBy).stream()
        .anyMatch(TaskRejection.class::isInstance)) {
      kind = TaskReportKind.TASK_REPORT_KIND_REJECTED;
    } else {
      // The agent gets only the text, without the stack.
      String text = "attempt %d at task %s failed".formatted(attempt(), idempotencyKey());
      TaskServer.LOG.log(System.Logger.Level.WARNING, text, failure);
    }
    StringBuilder text = new StringBuilder(ownTextOf(failure));
    for (int i = 1; i < failures.size() && text.length() < ERROR_CHARACTERS_MAX; i++) {
      String own = ownTextOf(failures.get(i));
      // Many exceptions quote their cause.
      if (text.indexOf(own) < 0) {
        text.append("; caused by ").append(own);
      }
    }
    String start = text.substring(0, Math.min(text.length(), ERROR_CHARACTERS_MAX));
    // The conversion replaces half of a surrogate pair.
    ByteString error = ByteString.copyFromUtf8(start);
    return reportOf(kind).setErrorBytes(error).build();
  }

  private static String ownTextOf(Throwable failure) {
    boolean isPlain = failure instanceof TaskRejection || failure instanceof TaskInterruption;
    return isPlain && failure.getMessage() != null ? failure.getMessage() : "" + failure;
  }

  /** Returns the failure and those inside it, outermost first, and each once despite cycles. */
  private static List<Throwable> nested(
      Throwable failure, Function<Throwable, Stream<Throwable>> inside) {
    List<Throwable> found = new ArrayList<>(List.of(failure));
    Set<Throwable> seen = Collections.newSetFromMap(new IdentityHashMap<>());
    seen.add(failure);
    for (int i = 0; i < found.size() && found.size() < NESTED_ERRORS_MAX; i++) {
      inside.apply(found.get(i)).filter(seen::add).forEach(found::add);
    }
    return found;
  }

  private static Stream<Throwable> partsOf(Throwable failure) {
    return Stream.concat(Stream.ofNullable(failure.getCause()), Stream.of(failure.getSuppressed()));
  }

  private static Stream<Throwable> wrappedBy(Throwable failure) {
    boolean wraps = failure instanceof ExecutionException || failure instanceof CompletionException;
    return Stream.ofNullable(wraps ? failure.getCause() : null);
  }

  private TaskReport reportOf(TaskReportKind kind, Content content) {
    return reportOf(kind).setContent(content.data()).setContentType(content.type()).build();
  }

  private TaskReport.Builder reportOf(TaskReportKind kind) {
    return TaskReport.newBuilder().setLease(offered.getLease()).setKind(kind);
  }
}
