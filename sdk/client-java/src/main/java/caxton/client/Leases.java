package caxton.client;

import caxton.v1.ServeTasksRequest;
import caxton.v1.ServeTasksResponse;
import caxton.v1.TaskReport;
import caxton.v1.TaskReportKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Owns the attempts of a {@link TaskServer}, from their task until a node has answered their final
 * report. They outlast the streams. The lock of the server guards all fields.
 */
final class Leases {
  private static final int REPORTS_MAX = 1000;
  private static final int REQUEST_BYTES = 1024 * 1024;

  /** The node's clock for an attempt starts before the task arrives, by up to about this time. */
  private static final long DELIVERY_MS = 1000;

  private static final String STOPPING = "The program is stopping.";
  private static final String LAPSED = "The task's lease has lapsed.";
  private static final String TIMED_OUT = "The attempt has timed out.";
  private static final String ENDED = "The node has ended the attempt, such as for a cancellation.";

  private static final class Attempt {
    private final Task task;
    private final long arrivedNs = System.nanoTime();

    /** Time of the task or of its newest renewal. */
    private long renewedNs = arrivedNs;

    /** The newest progress, until it is written on the present stream. */
    private TaskReport progress;

    /** Kept for the next stream, because a node may die before it has stored the progress. */
    private TaskReport newestProgress;

    /** The final report, once the handler has ended. */
    private TaskReport end;

    /** True if the final report is written on the present stream. */
    private boolean isWritten;

    /** Reason for the lease's end. Set when a node first reports that end. */
    private String ending;

    Attempt(Task task) {
      this.task = task;
    }

    void abort(String reason) {
      if (end == null) {
        task.cancel(reason);
      }
    }

    /** Called when a node has ended the lease. It gives no reason, so the times decide. */
    String ended(Duration safe) {
      if (ending == null) {
        long nowNs = System.nanoTime();
        long timeoutMs = task.timeout().map(Duration::toMillis).orElse(Long.MAX_VALUE);
        long ageMs = (nowNs - arrivedNs) / 1_000_000;
        boolean isTimedOut = ageMs >= Math.max(timeoutMs / 2, timeoutMs - DELIVERY_MS);
        ending = nowNs - renewedNs > safe.toNanos() ? LAPSED : isTimedOut ? TIMED_OUT : ENDED;
      }
      return ending;
    }

    boolean hasResult() {
      return end != null && end.getKind() == TaskReportKind.TASK_REPORT_KIND_SUCCEEDED;
    }
  }

  private final Map<String, Attempt> attempts = new HashMap<>();

  /** Attempts with a report that is not written on the present stream. */
  private final Set<Attempt> due = new LinkedHashSet<>();

  private final List<String> unstarted = new ArrayList<>();

  boolean isEmpty() {
    return attempts.isEmpty();
  }

  int size() {
    return attempts.size();
  }

  boolean isAnyRunning() {
    return attempts.values().stream().anyMatch(attempt -> attempt.end == null);
  }

  void add(String lease, Task task) {
    attempts.put(lease, new Attempt(task));
  }

  /** Holds a task that arrived after an abort until done, which releases it. */
  void holdUnstarted(String lease) {
    unstarted.add(lease);
  }

  /** Called when a stream ends. The next one gets the progress and the final reports again. */
  void forgetWrites() {
    for (Attempt attempt : attempts.values()) {
      attempt.isWritten = false;
      if (!attempt.hasResult()) {
        attempt.progress = attempt.newestProgress;
      }
    }
    due.addAll(attempts.values());
  }

  /** Returns the leases to renew. */
  List<String> held() {
    Stream<String> open = attempts.keySet().stream().filter(key -> !attempts.get(key).isWritten);
    return Stream.concat(open, unstarted.stream()).toList();
  }

  /**
   * Takes the answers of a response. Returns the number of results that may have come too late. No
   * lease lapses within the safe time after a renewal.
   */
  long answered(ServeTasksResponse response, Duration safe) {
    known(response.getRenewedList()).forEach(attempt -> attempt.renewedNs = System.nanoTime());
    known(response.getStopList()).forEach(attempt -> attempt.abort(attempt.ended(safe)));
    long late =
        known(response.getRefusedList())
            .filter(attempt -> attempt.hasResult() && attempt.ended(safe).equals(LAPSED))
            .count();
    Stream.concat(response.getAcceptedList().stream(), response.getRefusedList().stream())
        .forEach(attempts::remove);
    return late;
  }

  boolean hasLargeResult(List<String> leases, int pieceBytes) {
    return pieceBytes > 0 && known(leases).anyMatch(attempt -> bytesOf(attempt.end) > pieceBytes);
  }

  void keep(TaskReport report) {
    Attempt attempt = attempts.get(report.getLease());
    if (attempt == null || attempt.end != null) {
      return;
    }
    if (report.getKind() == TaskReportKind.TASK_REPORT_KIND_PROGRESS) {
      attempt.progress = report;
      attempt.newestProgress = report;
    } else {
      attempt.end = report;
    }
    due.add(attempt);
  }

  boolean hasReports() {
    return !due.isEmpty();
  }

  /** Returns a request that the caller must write on the present stream. */
  ServeTasksRequest takeReports(Pieces pieces, int pieceBytes) {
    ServeTasksRequest.Builder request = ServeTasksRequest.newBuilder();
    int bytes = 0;
    int endBytesMax = pieceBytes == 0 ? Integer.MAX_VALUE : pieceBytes;
    for (Iterator<Attempt> each = due.iterator(); each.hasNext(); ) {
      Attempt attempt = each.next();
      int most = bytesOf(attempt.progress) + Math.min(bytesOf(attempt.end), endBytesMax);
      int count = request.getReportsCount();
      if (count > 0 && (bytes + most > REQUEST_BYTES || count + 2 > REPORTS_MAX)) {
        break;
      }
      boolean isEnded = attempt.ending != null;
      TaskReport next = attempt.end == null ? null : pieces.cut(attempt.end, pieceBytes, isEnded);
      Stream.of(attempt.progress, next).filter(Objects::nonNull).forEach(request::addReports);
      bytes += bytesOf(attempt.progress) + bytesOf(next);
      attempt.progress = null;
      attempt.isWritten = next != null && next.getKind() != TaskReportKind.TASK_REPORT_KIND_PIECE;
      if (attempt.end == null || attempt.isWritten) {
        each.remove();
      }
    }
    return request.build();
  }

  private static int bytesOf(TaskReport report) {
    return report == null ? 0 : report.getSerializedSize();
  }

  void abortLapsed(Duration lease) {
    long nowNs = System.nanoTime();
    attempts.values().stream()
        .filter(attempt -> nowNs - attempt.renewedNs > lease.toNanos())
        .forEach(attempt -> attempt.abort(LAPSED));
  }

  void abortAll() {
    attempts.values().forEach(attempt -> attempt.abort(STOPPING));
  }

  private Stream<Attempt> known(List<String> leases) {
    return leases.stream().map(attempts::get).filter(Objects::nonNull);
  }
}
