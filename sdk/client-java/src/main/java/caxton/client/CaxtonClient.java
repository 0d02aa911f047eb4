package caxton.client;

import caxton.v1.AgentServiceGrpc;
import caxton.v1.CancelMessageRequest;
import caxton.v1.CancelOutcome;
import caxton.v1.MessageAnswer;
import caxton.v1.MessageServiceGrpc;
import caxton.v1.SendMessageResponse;
import caxton.v1.SubscribeMessagesRequest;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * The client of a Caxton server, or of the nodes of a cluster. Threads may share it.
 *
 * <p>Calls that are safe to repeat are repeated when a node is lost or refuses for now. They fail
 * with a {@link CaxtonException}. Interrupting a blocked thread or cancelling a returned future
 * ends the call; it may have taken effect all the same.
 *
 * <p>Sends and asks that overlap share a stream, which keeps their order for each receiver.
 */
public final class CaxtonClient implements AutoCloseable {
  /** Matches the methods that have the same effect when they are called twice. */
  private static final Pattern REPEATABLE =
      Pattern.compile(
          "^(Get|List|Trace|Cancel|Deploy|Suspend|Resume|RollBack|Pin|Unpin)[A-Z]"
              + "|Rollout$|^SetFlag$");

  /** Least default timeout of a deployment, in which the server compiles and runs the program. */
  private static final Duration DEPLOY_TIMEOUT = Duration.ofMinutes(5);

  private final Connection connection;
  private final MessageCalls calls;
  private final String name;

  CaxtonClient(Connection connection, String name) {
    this.connection = connection;
    this.calls = new MessageCalls(connection);
    this.name = name;
  }

  /**
   * Starts to build a client. An endpoint is host:port, or https://host:port for TLS. For a
   * cluster, pass several nodes, or one text with commas between them.
   */
  public static ClientBuilder builder(String... endpoints) {
    return new ClientBuilder(List.of(endpoints));
  }

  /** Sends a message, and returns when it is durable. */
  public SendMessageResponse send(Envelope message) {
    return Futures.await(sendAsync(message));
  }

  /** Sends a message. The future completes when the message is durable. */
  public CompletableFuture<SendMessageResponse> sendAsync(Envelope message) {
    return calls.make(callOf(message), message.completed(name), false, MessageAnswer::getSent);
  }

  /** Sends a message, and returns the reply of the actor. */
  public Reply ask(Envelope message) {
    return Futures.await(askAsync(message));
  }

  /** Asks, and calls {@code onPart} on this thread with each part that precedes the reply. */
  public Reply ask(Envelope message, Consumer<Content> onPart) {
    Duration timeout = message.timeoutOr(connection.timeout);
    return Asks.askWithParts(connection, calls, message.completed(name), timeout, onPart);
  }

  /** Sends a message. The future completes with the reply of the actor. */
  public CompletableFuture<Reply> askAsync(Envelope message) {
    return Asks.ask(calls, callOf(message), message.completed(name));
  }

  /** Asks, and calls {@code onPart} with each part. The ask has a thread of its own. */
  public CompletableFuture<Reply> askAsync(Envelope message, Consumer<Content> onPart) {
    CompletableFuture<Reply> reply = new CompletableFuture<>();
    Future<?> task =
        Futures.THREADS.submit(
            () -> {
              try {
                reply.complete(ask(message, onPart));
              } catch (RuntimeException | Error failure) {
                reply.completeExceptionally(failure);
              }
            });
    reply.whenComplete((_, _) -> task.cancel(reply.isCancelled()));
    return reply;
  }

  /**
   * Cancels this client's message with the id, whether it waits, runs or arrives later. Returns
   * when that is durable, which is before its handler has ended.
   */
  public CancelOutcome cancel(String to, String id) {
    CancelMessageRequest.Builder request =
        CancelMessageRequest.newBuilder().setReceiver(Envelope.checked(to));
    return call(
            MessageServiceGrpc.getCancelMessageMethod(), request.setId(id).setClient(name).build())
        .getOutcome();
  }

  /**
   * Returns when a node has started the subscription. It gets the matching messages that become
   * durable from now on, or after the resume token of the filter.
   */
  public Subscription subscribe(SubscribeMessagesRequest filter) {
    return new Subscription(connection, filter, connection.timeout);
  }

  /** Starts to run the tasks of a queue, whose name has the form namespace/name. */
  public TaskServer serve(String queue, TaskHandler handler) {
    return serve(queue, ServeOptions.DEFAULT, handler);
  }

  /** Starts to run the tasks of a queue, with other slots or another lease. */
  public TaskServer serve(String queue, ServeOptions options, TaskHandler handler) {
    return new TaskServer(connection, queue, handler, options);
  }

  /** Calls any method of the API, such as {@code AgentServiceGrpc.getListAgentsMethod()}. */
  public <Q, A> A call(MethodDescriptor<Q, A> method, Q request) {
    return Futures.await(callAsync(method, request));
  }

  /** Calls any method of the API, with a time for the call and its retries. */
  public <Q, A> A call(MethodDescriptor<Q, A> method, Q request, Duration timeout) {
    return Futures.await(callAsync(method, request, timeout));
  }

  /** Calls any method of the API without blocking. */
  public <Q, A> CompletableFuture<A> callAsync(MethodDescriptor<Q, A> method, Q request) {
    Duration least =
        method.equals(AgentServiceGrpc.getDeployAgentMethod()) ? DEPLOY_TIMEOUT : Duration.ZERO;
    return callAsync(method, request, Collections.max(List.of(least, connection.timeout)));
  }

  /** Calls any method of the API without blocking, with a time for the call and its retries. */
  public <Q, A> CompletableFuture<A> callAsync(
      MethodDescriptor<Q, A> method, Q request, Duration timeout) {
    if (method.getType() != MethodType.UNARY) {
      throw new IllegalArgumentException(method.getBareMethodName() + " streams: use stream().");
    }
    boolean isRepeatable = REPEATABLE.matcher(method.getBareMethodName()).find();
    return new Call(connection, timeout, isRepeatable).unary(method, request);
  }

  /** Calls a method that streams, and returns when it has begun. The stream is not resumed. */
  public <Q, E> EventStream<E> stream(MethodDescriptor<Q, E> method, Q request) {
    Call call = new Call(connection, connection.timeout, false);
    return new EventStream<>(
        Futures.await(call.run(node -> ServerStream.open(call, node, method, request), null)));
  }

  /** Closes the connections. Calls in flight and streams fail with the code CANCELLED. */
  @Override
  public void close() {
    connection.close();
  }

  private Call callOf(Envelope message) {
    return new Call(connection, message.timeoutOr(connection.timeout), true);
  }
}
