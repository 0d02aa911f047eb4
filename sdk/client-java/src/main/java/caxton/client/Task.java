package caxton.client;

import caxton.v1.TaskReport;
import caxton.v1.TaskReportKind;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;

/** The input of a task, and the facts of this attempt. Any thread may use it. */
public final class Task {
  private static final int PROGRESS_BYTES_MAX = 16 * 1024;
  private static final int ERROR_CHARACTERS_MAX = 2000;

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
      report = resultOf(interruptibly(handler), resultBytesMax);
    } catch (Throwable failure) {
      report = failureOf(failure);
    }
    reports.accept(report);
  }

  /** Ends an attempt whose handler could not start. */
  void fail(Throwable failure) {
    reports.accept(failureOf(failure));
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
      throw new TaskRejection("it has run, but its result is refused: " + refusal);
    }
  }

  private TaskReport failureOf(Throwable failure) {
    TaskReportKind kind = TaskReportKind.TASK_REPORT_KIND_FAILED;
    if (failure instanceof TaskRejection) {
      kind = TaskReportKind.TASK_REPORT_KIND_REJECTED;
    } else if (failure instanceof TaskInterruption || isCancelled()) {
      kind = TaskReportKind.TASK_REPORT_KIND_INTERRUPTED;
    } else {
      // The agent gets only the text, without the stack.
      String text = "attempt %d at task %s failed".formatted(attempt(), idempotencyKey());
      TaskServer.LOG.log(System.Logger.Level.WARNING, text, failure);
    }
    boolean isPlain = failure instanceof TaskRejection || failure instanceof TaskInterruption;
    String text = isPlain && failure.getMessage() != null ? failure.getMessage() : "" + failure;
    String start = text.substring(0, Math.min(text.length(), ERROR_CHARACTERS_MAX));
    // The conversion replaces half of a surrogate pair.
    ByteString error = ByteString.copyFromUtf8(start);
    return reportOf(kind).setErrorBytes(error).build();
  }

  private TaskReport reportOf(TaskReportKind kind, Content content) {
    return reportOf(kind).setContent(content.data()).setContentType(content.type()).build();
  }

  private TaskReport.Builder reportOf(TaskReportKind kind) {
    return TaskReport.newBuilder().setLease(offered.getLease()).setKind(kind);
  }
}
