package caxton.client;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Completes many futures with few threads. A callback of the program may block, even for another
 * answer. So a spare thread is on its way whenever a task waits.
 */
final class Callbacks implements Executor {
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean hasSpare = new AtomicBoolean();

  @Override
  public void execute(Runnable task) {
    tasks.add(task);
    callSpare();
  }

  private void callSpare() {
    if (!tasks.isEmpty() && hasSpare.compareAndSet(false, true)) {
      Futures.THREADS.execute(this::work);
    }
  }

  private void work() {
    hasSpare.set(false);
    for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
      callSpare();
      task.run();
    }
  }
}
