package caxton.client;

/** Runs the tasks of a queue, each on a thread of its own. */
@FunctionalInterface
public interface TaskHandler {
  /**
   * Returns the result, or null for empty text. An exception fails the attempt. The thread is
   * interrupted when the task is cancelled, when its time is over, when its lease can't be renewed,
   * or at a stop that aborts. After that, any result or exception counts as an interruption,
   * because the work may be half done.
   */
  Content handle(Task task) throws Exception;
}
