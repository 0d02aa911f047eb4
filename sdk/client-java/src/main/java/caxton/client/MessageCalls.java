package caxton.client;

import caxton.client.MessageQueue.Entry;
import caxton.client.Nodes.Node;
import caxton.v1.AskRequest;
import caxton.v1.MessageAnswer;
import caxton.v1.MessageServiceGrpc;
import caxton.v1.OutgoingMessage;
import caxton.v1.SendMessageRequest;
import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Makes the sends and asks of a client: a lone one as a single call, and those that overlap on a
 * stream.
 *
 * <ol>
 *   <li>Later calls to a receiver are held back while a call to it looks for a node or waits for
 *       its repeat, or while a send to it is in flight outside the present stream. An ask in flight
 *       holds nothing back, because its reply may depend on a later call.
 *   <li>No code of the program runs with this object's lock, or on the thread that reads a stream.
 * </ol>
 */
final class MessageCalls {
  /** Time after the timeout of an ask in which the server can answer that it has passed. */
  private static final Duration ANSWER_GRACE = Duration.ofSeconds(5);

  /** Time for which the client makes single calls after it has found no stream. */
  private static final Duration UNSUPPORTED = Duration.ofMinutes(1);

  private final Connection connection;
  private final MessageQueue queue = new MessageQueue();
  private final Executor callbacks = new Callbacks();
  private Deadline unsupportedUntil = Deadline.after(0, TimeUnit.SECONDS);
  private Exchange exchange;

  /** The node that the newest attempt has found. */
  private Node node;

  private int unsettled;
  private boolean isWriteDue;

  MessageCalls(Connection connection) {
    this.connection = connection;
  }

  /** Makes a call with its repeats. {@code read} gets an answer that is no failure. */
  <T> CompletableFuture<T> make(
      Call call, OutgoingMessage message, boolean isAsk, Function<MessageAnswer, T> read) {
    Entry entry;
    synchronized (this) {
      entry = queue.register(call, message, isAsk);
      unsettled++;
    }
    CompletableFuture<MessageAnswer> answer = call.run(found -> attempt(entry, found), null);
    CompletableFuture<T> result = new CompletableFuture<>();
    // Settles first, so that the caller's next call is alone again.
    answer.whenComplete(
        (value, failure) -> {
          settle(entry, failure == null);
          if (failure == null) {
            result.complete(read.apply(value));
          } else {
            result.completeExceptionally(failure);
          }
        });
    result.whenComplete((_, _) -> answer.cancel(true));
    return result;
  }

  private CompletableFuture<MessageAnswer> attempt(Entry entry, Node found) {
    String token = entry.call.token();
    CompletableFuture<MessageAnswer> outcome = new CompletableFuture<>();
    entry.call.noteAttempt(false);
    synchronized (this) {
      entry.token = token;
      entry.outcome = outcome;
      node = found;
      if (unsettled == 1 && (exchange == null || exchange.isRetired())) {
        queue.release(entry);
        single(entry, found, true);
        return outcome;
      }
      queue.add(entry);
      wake();
    }
    after(entry.call.remainingMs(), outcome, () -> overdue(entry, outcome, found));
    return outcome;
  }

  /** Runs the task after the delay, unless the outcome is there by then. */
  private void after(long delayMs, CompletableFuture<?> outcome, Runnable task) {
    CompletableFuture<Runnable> timer = new CompletableFuture<>();
    timer.completeOnTimeout(() -> callbacks.execute(task), delayMs, TimeUnit.MILLISECONDS);
    timer.thenAccept(Runnable::run);
    outcome.whenComplete((value, failure) -> timer.complete(() -> {}));
  }

  private void overdue(Entry entry, CompletableFuture<MessageAnswer> outcome, Node found) {
    Runnable timeOut =
        () -> {
          withdraw(entry);
          outcome.completeExceptionally(
              entry.call.failure(found, Status.DEADLINE_EXCEEDED, new Metadata()));
        };
    if (entry.isAsk && entry.call.isAttemptSent()) {
      after(ANSWER_GRACE.toMillis(), outcome, timeOut);
    } else {
      timeOut.run();
    }
  }

  /** Keeps the entry from being written after its failure has said that it had no effect. */
  private synchronized void withdraw(Entry entry) {
    entry.isSettled = true;
  }

  private synchronized void settle(Entry entry, boolean hasSucceeded) {
    entry.isSettled = true;
    unsettled--;
    if (entry.exchange != null) {
      entry.exchange.abandoned++;
    }
    if (hasSucceeded) {
      queue.succeeded(entry);
    }
    if (queue.release(entry)) {
      wake();
    }
  }

  private synchronized void write() {
    isWriteDue = false;
    if (queue.peek() == null || connection.isClosed()) {
      return;
    }
    if (!unsupportedUntil.isExpired()) {
      // Without a stream they hold nothing back, or each send would wait for the commit before it.
      for (Entry entry = queue.poll(); entry != null; entry = queue.poll()) {
        single(entry, node, false);
      }
      return;
    }
    if (exchange != null && exchange.node != node) {
      exchange.retire();
    }
    if (exchange != null && !exchange.isRetired()) {
      exchange.write();
    } else if (queue.peek() != null) {
      exchange = new Exchange(this, queue, connection, node, queue.peek().token);
      exchange.start();
    }
  }

  // The caller of each further method holds the lock.

  /** Writes the queue on another thread. Calls that are made until then share the request. */
  void wake() {
    if (!isWriteDue && queue.peek() != null) {
      isWriteDue = true;
      Futures.THREADS.execute(this::write);
    }
  }

  void noteUnsupported() {
    unsupportedUntil = Deadline.after(UNSUPPORTED.toSeconds(), TimeUnit.SECONDS);
  }

  void succeed(Entry entry, MessageAnswer answer) {
    CompletableFuture<MessageAnswer> outcome = entry.outcome;
    callbacks.execute(() -> outcome.complete(answer));
  }

  void fail(Entry entry, Node failed, Status status, Metadata trailers) {
    queue.hold(entry);
    CompletableFuture<MessageAnswer> outcome = entry.outcome;
    callbacks.execute(
        () -> outcome.completeExceptionally(entry.call.failure(failed, status, trailers)));
  }

  /** Makes the present attempt of an entry as a single call. */
  void single(Entry entry, Node target, boolean keepsOrder) {
    queue.giveId(entry);
    if (keepsOrder && !entry.isAsk) {
      queue.hold(entry);
    }
    CompletableFuture<MessageAnswer> outcome = entry.outcome;
    CompletableFuture<MessageAnswer> answer = once(entry, target);
    outcome.whenComplete((_, _) -> answer.cancel(true));
    answer.whenCompleteAsync(
        (value, failure) -> {
          if (failure == null) {
            outcome.complete(value);
            return;
          }
          synchronized (this) {
            if (keepsOrder) {
              queue.hold(entry);
            }
          }
          outcome.completeExceptionally(failure);
        },
        // Changes the thread only if the call has ended at once.
        task -> (Thread.holdsLock(this) ? callbacks : (Executor) Runnable::run).execute(task));
  }

  private static CompletableFuture<MessageAnswer> once(Entry entry, Node target) {
    Metadata headers = Connection.headersOf(entry.token);
    OutgoingMessage message = entry.call.stamped(entry.message);
    if (!entry.isAsk) {
      return entry.call.once(
          target,
          MessageServiceGrpc.getSendMessageMethod(),
          SendMessageRequest.newBuilder().setMessage(message).build(),
          headers,
          Duration.ZERO,
          sent -> MessageAnswer.newBuilder().setSent(sent).build());
    }
    int timeoutMs = (int) entry.call.remainingMs();
    return entry.call.once(
        target,
        MessageServiceGrpc.getAskMethod(),
        AskRequest.newBuilder().setMessage(message).setTimeoutMs(timeoutMs).build(),
        headers,
        ANSWER_GRACE,
        replied -> MessageAnswer.newBuilder().setReplied(replied).build());
  }
}
