package caxton.client;

/** Runs the tasks of a queue, each on a thread of its own. */
@FunctionalInterface
public interface TaskHandler {
  /**
   * Returns the result, or null for empty text. An exception fails the attempt. The thread is
   * interrupted when the task is cancelled, when its time is over, or when its lease can't be
   * renewed.
   */
  Content handle(Task task) throws Exception;
}
