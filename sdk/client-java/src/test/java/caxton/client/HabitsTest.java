package caxton.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import caxton.v1.AskRequest;
import caxton.v1.AskResponse;
import caxton.v1.ExchangeLimits;
import caxton.v1.ExchangeMessagesRequest;
import caxton.v1.ExchangeMessagesResponse;
import caxton.v1.Message;
import caxton.v1.MessageCall;
import caxton.v1.MessageServiceGrpc;
import caxton.v1.SubscribeMessagesRequest;
import caxton.v1.SubscribeMessagesResponse;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the habits that only this library has. test/clients has the behaviours of all. */
@Timeout(120)
class HabitsTest {
  private static final Envelope QUESTION = Envelope.to("default/a", "").withId("question");
  private static final SubscribeMessagesRequest ALL = SubscribeMessagesRequest.getDefaultInstance();

  private final Semaphore called = new Semaphore(0);
  private final Semaphore cancelled = new Semaphore(0);
  private volatile boolean hasStream;
  private volatile CompletableFuture<Void> mayAnswer = CompletableFuture.completedFuture(null);
  private Server server;
  private CaxtonClient client;

  /** Never answers an ask, and streams two parts of its reply. */
  private final class Node extends MessageServiceGrpc.MessageServiceImplBase {
    @Override
    public void ask(AskRequest request, StreamObserver<AskResponse> answer) {
      hold(answer);
    }

    @Override
    public void subscribeMessages(
        SubscribeMessagesRequest request, StreamObserver<SubscribeMessagesResponse> events) {
      hold(events);
      Message part = Message.newBuilder().setPerformative("part").setInReplyTo("question").build();
      for (String token : List.of("first", "second")) {
        events.onNext(
            SubscribeMessagesResponse.newBuilder().setMessage(part).setResumeToken(token).build());
      }
    }

    /** Answers each send, and no ask. */
    @Override
    public StreamObserver<ExchangeMessagesRequest> exchangeMessages(
        StreamObserver<ExchangeMessagesResponse> answers) {
      if (!hasStream) {
        return super.exchangeMessages(answers);
      }
      ExchangeLimits.Builder limits = ExchangeLimits.newBuilder().setBatchBytesMax(1000);
      limits.setCallsMax(2).setBatchCallsMax(2);
      answers.onNext(ExchangeMessagesResponse.newBuilder().setLimits(limits).build());
      return new StreamObserver<>() {
        @Override
        public void onNext(ExchangeMessagesRequest request) {
          ExchangeMessagesResponse.Builder response = ExchangeMessagesResponse.newBuilder();
          for (MessageCall call : request.getCallsList()) {
            if (call.getAsk()) {
              called.release();
            } else {
              response.addAnswersBuilder().setCallId(call.getCallId()).getSentBuilder();
            }
          }
          mayAnswer.join();
          answers.onNext(response.build());
        }

        @Override
        public void onError(Throwable cause) {}

        @Override
        public void onCompleted() {}
      };
    }

    private void hold(StreamObserver<?> call) {
      ((ServerCallStreamObserver<?>) call).setOnCancelHandler(cancelled::release);
      called.release();
    }
  }

  @BeforeEach
  void start() throws IOException {
    InetSocketAddress loopback = new InetSocketAddress("127.0.0.1", 0);
    server = NettyServerBuilder.forAddress(loopback).addService(new Node()).build().start();
    client = CaxtonClient.builder("127.0.0.1:" + server.getPort()).build();
  }

  @AfterEach
  void stop() {
    client.close();
    server.shutdownNow();
  }

  @Test
  void interruptionEndsCallAndKeepsTheFlag() throws InterruptedException {
    Thread caller = Thread.currentThread();
    CompletableFuture.runAsync(called::acquireUninterruptibly).thenRun(caller::interrupt);
    CaxtonException failure = assertThrows(CaxtonException.class, () -> client.ask(QUESTION));
    assertEquals("CANCELLED", failure.code());
    assertTrue(Thread.interrupted());
    cancelled.acquire();
  }

  @Test
  void interruptionEndsSubscription() throws InterruptedException {
    Subscription events = client.subscribe(ALL);
    assertThrows(
        CaxtonException.class, () -> events.forEach(event -> Thread.currentThread().interrupt()));
    assertTrue(Thread.interrupted());
    assertEquals("first", events.resumeToken());
    cancelled.acquire();
  }

  @Test
  void cancelledFutureEndsItsCallsInTheServer() throws InterruptedException {
    List<CompletableFuture<Reply>> replies =
        List.of(client.askAsync(QUESTION), client.askAsync(QUESTION, _ -> {}));
    called.acquire(3);
    replies.forEach(reply -> assertTrue(reply.cancel(true)));
    cancelled.acquire(3);
  }

  /** Leaves an ask in flight, so that further calls overlap. */
  private void useStream() throws InterruptedException {
    hasStream = true;
    client.askAsync(QUESTION);
    called.acquire();
  }

  @Test
  void cancelledAsksDoNotFillTheStream() throws InterruptedException {
    useStream();
    for (int i = 0; i < 5; i++) {
      CompletableFuture<Reply> reply = client.askAsync(QUESTION);
      called.acquire();
      assertTrue(reply.cancel(true));
    }
  }

  @Test
  void callbackMayWaitForAnotherAnswerOfTheStream() throws InterruptedException {
    useStream();
    mayAnswer = new CompletableFuture<>();
    var first = client.sendAsync(QUESTION);
    var second = client.sendAsync(QUESTION);
    var both = first.thenRun(second::join).thenRun(() -> client.send(QUESTION));
    mayAnswer.complete(null);
    both.join();
  }

  @Test
  void futureFailsWithTheExceptionOfTheLibrary() throws InterruptedException {
    CompletableFuture<Reply> reply = client.askAsync(QUESTION);
    called.acquire();
    client.close();
    Throwable cause = assertThrows(ExecutionException.class, reply::get).getCause();
    assertEquals("CANCELLED", assertInstanceOf(CaxtonException.class, cause).code());
  }

  @Test
  void exceptionOfOnPartEndsTheAsk() throws InterruptedException {
    RuntimeException own = new IllegalStateException("own");
    Throwable thrown =
        assertThrows(
            RuntimeException.class,
            () ->
                client.ask(
                    QUESTION,
                    part -> {
                      called.acquireUninterruptibly(2);
                      throw own;
                    }));
    assertSame(own, thrown);
    cancelled.acquire(2);
  }

  @Test
  void closingJavaStreamEndsTheCall() throws InterruptedException {
    try (Stream<SubscribeMessagesResponse> events =
        client.stream(MessageServiceGrpc.getSubscribeMessagesMethod(), ALL).stream()) {
      assertEquals(
          List.of("first", "second"),
          events.limit(2).map(SubscribeMessagesResponse::getResumeToken).toList());
    }
    cancelled.acquire();
  }

  @Test
  void refusesBadArguments() {
    List<Runnable> mistakes =
        List.of(
            () -> Envelope.to("default/a/" + Character.MIN_HIGH_SURROGATE, ""),
            () -> client.send(QUESTION.withTimeout(Duration.ofSeconds(-1))),
            () -> client.call(MessageServiceGrpc.getSubscribeMessagesMethod(), ALL),
            () -> CaxtonClient.builder("127.0.0.1:70000"),
            () -> CaxtonClient.builder("https://127.0.0.1:1").ca("ca.pem").build());
    mistakes.forEach(mistake -> assertThrows(IllegalArgumentException.class, mistake::run));
  }
}
