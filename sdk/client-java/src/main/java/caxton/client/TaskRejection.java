package caxton.client;

/** Thrown by a handler to fail its task without a retry. */
public final class TaskRejection extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The agent gets TASK_REJECTED with the message, unless the attempt was aborted. */
  public TaskRejection(String message) {
    super(message);
  }
}
