package caxton.client;

import caxton.v1.TaskReport;
import caxton.v1.TaskReportKind;
import com.google.protobuf.ByteString;

/**
 * Joins the pieces of inputs, and cuts results into pieces. Each stream of ServeTasks has its own.
 */
final class Pieces {
  /** The pieces of an input, and the lease of its attempt. */
  private ByteString received = ByteString.EMPTY;

  private String receivedLease = "";

  /** The lease of the result of which writtenBytes are written. */
  private String writtenLease;

  private int writtenBytes;

  /** Returns the task that an item completes, or null. */
  caxton.v1.Task join(caxton.v1.Task item) {
    ByteString earlier = item.getLease().equals(receivedLease) ? received : ByteString.EMPTY;
    ByteString content = earlier.concat(item.getContent());
    receivedLease = item.getLease();
    received = item.getIsPiece() ? content : ByteString.EMPTY;
    return item.getIsPiece() ? null : item.toBuilder().setContent(content).build();
  }

  /**
   * Returns the next report that the caller must write for a final one, or null while another
   * result is being written. No node would accept the result of a lease that is ended.
   */
  TaskReport cut(TaskReport end, int pieceBytes, boolean isEnded) {
    if (pieceBytes == 0 || end.getContent().size() <= pieceBytes) {
      return end;
    }
    if (writtenBytes > 0 && !end.getLease().equals(writtenLease)) {
      return null;
    }
    if (isEnded) {
      writtenBytes = 0;
      TaskReportKind kind = TaskReportKind.TASK_REPORT_KIND_INTERRUPTED;
      return TaskReport.newBuilder().setLease(end.getLease()).setKind(kind).build();
    }
    ByteString rest = end.getContent().substring(writtenBytes);
    if (rest.size() <= pieceBytes) {
      writtenBytes = 0;
      return end.toBuilder().setContent(rest).build();
    }
    writtenLease = end.getLease();
    writtenBytes += pieceBytes;
    return TaskReport.newBuilder()
        .setLease(writtenLease)
        .setKind(TaskReportKind.TASK_REPORT_KIND_PIECE)
        .setContent(rest.substring(0, pieceBytes))
        .build();
  }
}
