package caxton.client;

import caxton.v1.ErrorDetail;
import io.grpc.Status;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Threads and waiting. */
final class Futures {
  /** Runs the callbacks of all clients. Its threads end when idle, and never keep the JVM alive. */
  static final ExecutorService THREADS =
      Executors.newCachedThreadPool(
          task -> {
            Thread thread = new Thread(task, "caxton-client");
            thread.setDaemon(true);
            return thread;
          });

  private Futures() {}

  static void after(Duration delay, Runnable task) {
    CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS, THREADS).execute(task);
  }

  /** Returns the result or throws the failure. An interruption cancels the future. */
  static <T> T await(CompletableFuture<T> future) {
    try {
      return future.get();
    } catch (InterruptedException interruption) {
      future.cancel(true);
      throw interrupted(interruption);
    } catch (ExecutionException failure) {
      if (failure.getCause() instanceof CaxtonException ours) {
        // The stack of the thread that noticed the failure would not show the caller.
        ours.fillInStackTrace();
      }
      throw failure.getCause() instanceof RuntimeException unchecked
          ? unchecked
          : new IllegalStateException(failure.getCause());
    }
  }

  /** Restores the interrupt flag of the thread, and returns the exception for its caller. */
  static CaxtonException interrupted(InterruptedException interruption) {
    Thread.currentThread().interrupt();
    ErrorDetail detail =
        ErrorDetail.newBuilder()
            .setCode(Status.Code.CANCELLED.name())
            .setMessage("The thread was interrupted.")
            .build();
    return new CaxtonException(detail, Status.CANCELLED.withCause(interruption), false, true);
  }
}
