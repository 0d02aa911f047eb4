package caxton.client;

/** Thrown by a handler whose work was cut off, and so may have taken effect. */
public final class TaskInterruption extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The agent gets the message if the task has no attempts left. */
  public TaskInterruption(String message) {
    super(message);
  }
}
