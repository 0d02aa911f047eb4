package shop;

import caxton.client.CaxtonClient;
import caxton.client.CaxtonException;
import caxton.client.ClientBuilder;
import caxton.client.Content;
import caxton.client.Envelope;
import caxton.client.Reply;
import caxton.client.ServeOptions;
import caxton.client.Subscription;
import caxton.client.Task;
import caxton.client.TaskInterruption;
import caxton.client.TaskRejection;
import caxton.client.TaskServer;
import caxton.v1.AgentServiceGrpc;
import caxton.v1.CreateTokenRequest;
import caxton.v1.DeployAgentRequest;
import caxton.v1.Finding;
import caxton.v1.SendMessageResponse;
import caxton.v1.SubscribeMessagesRequest;
import caxton.v1.SubscribeMessagesResponse;
import caxton.v1.TokenServiceGrpc;
import com.google.gson.Gson;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.ByteString;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.logging.Logger;

/** The driver of the library for Java. test/clients/driver.ts describes the commands. */
public final class Driver {
  private static final Gson GSON = new Gson();
  private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
  private static final Map<Integer, CaxtonClient> CLIENTS = new ConcurrentHashMap<>();
  private static final Map<Integer, Subscription> SUBSCRIPTIONS = new ConcurrentHashMap<>();
  private static final Map<Integer, Driver> SERVING = new ConcurrentHashMap<>();

  /** A field, because a logger that is collected loses its settings. */
  private static final Logger LOG = Logger.getLogger("caxton.client");

  private final transient CountDownLatch released = new CountDownLatch(1);
  private transient volatile TaskServer server;

  private int id;
  private int on;
  private int target;
  private String op;
  private String[] endpoints;
  private boolean inOrder;
  private String token;
  private String tokenFile;
  private String cert;
  private String key;
  private String ca;
  private String tlsName;
  private String client = "";
  private Long timeoutMs;
  private Integer attemptsMax;
  private String to;
  private String text;
  private String bytes;
  private JsonObject json;
  private String messageId = "";
  private String performative = "";
  private String contentType;
  private String conversationId = "";
  private String replyWith = "";
  private Map<String, String> headers = Map.of();
  private boolean parts;
  private String as = "text";
  private String address;
  private String resumeToken = "";
  private String manifest;
  private String module;
  private String name;
  private String[] receivers;
  private int count;
  private int width;
  private String queue;
  private int slots = ServeOptions.DEFAULT.slots();
  private int queueSlots;
  private long leaseMs;
  private boolean abort;

  /** Gson fills the fields with those of one command. */
  private Driver() {}

  /** Runs each command on a thread of its own. */
  public static void main(String[] args) {
    // The tests cause failed attempts and lost connections.
    LOG.setUseParentHandlers(false);
    LOG.setFilter(
        entry -> {
          SERVING.values().stream()
              .filter(serving -> entry.getMessage().startsWith(serving.queue + ": "))
              .forEach(serving -> serving.write("event", Map.of("warning", entry.getMessage())));
          return true;
        });
    new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))
        .lines()
        .forEach(line -> new Thread(GSON.fromJson(line, Driver.class)::answer).start());
    CLIENTS.values().forEach(CaxtonClient::close);
  }

  private void answer() {
    try {
      write("result", run(CLIENTS.get(on)));
    } catch (CaxtonException failure) {
      write(
          "error",
          Map.ofEntries(
              Map.entry("code", failure.code()),
              Map.entry("status", failure.status()),
              Map.entry("message", failure.getMessage()),
              Map.entry("hint", failure.hint()),
              Map.entry("findings", failure.findings().stream().map(Finding::getAt).toList()),
              Map.entry("traceId", failure.traceId()),
              Map.entry("retryable", failure.isRetryable()),
              Map.entry("retryAfterMs", failure.retryAfter().toMillis()),
              Map.entry("isAnswer", failure.isAnswer()),
              Map.entry("isSent", failure.isSent()),
              Map.entry("noEffect", failure.hasNoEffect())));
    } catch (RuntimeException other) {
      write("thrown", other.toString());
    }
  }

  private void write(String key, Object value) {
    OUT.println(GSON.toJson(Map.of("id", id, key, value)));
  }

  private Map<String, Object> run(CaxtonClient caxton) {
    switch (op) {
      case "connect" -> CLIENTS.put(id, connect());
      case "close" -> caxton.close();
      case "subscribe" -> subscribe(caxton);
      case "cancel" -> SUBSCRIPTIONS.get(target).close();
      case "serve" -> serve(caxton);
      case "release" -> SERVING.get(target).released.countDown();
      case "stop" -> SERVING.get(target).stop();
      case "send" -> {
        SendMessageResponse sent = caxton.send(envelope());
        return Map.of("id", sent.getId(), "duplicate", sent.getDuplicate());
      }
      case "sendMany" -> {
        sendMany(caxton);
        return Map.of("isOrdered", true);
      }
      case "ask" -> {
        return ask(caxton);
      }
      case "cancelMessage" -> {
        return Map.of("outcome", caxton.cancel(to, messageId).name());
      }
      case "deploy" -> {
        DeployAgentRequest.Builder request = DeployAgentRequest.newBuilder().setManifest(manifest);
        if (module != null) {
          request.setModule(ByteString.copyFrom(Base64.getDecoder().decode(module)));
        }
        var deployed = caxton.call(AgentServiceGrpc.getDeployAgentMethod(), request.build());
        return Map.of("name", deployed.getAgent().getName());
      }
      case "createToken" -> {
        CreateTokenRequest request = CreateTokenRequest.newBuilder().setName(name).build();
        var created = caxton.call(TokenServiceGrpc.getCreateTokenMethod(), request);
        return Map.of("secret", created.getSecret());
      }
      default -> throw new IllegalArgumentException("unknown op " + op);
    }
    return Map.of();
  }

  private CaxtonClient connect() {
    ClientBuilder builder = CaxtonClient.builder(endpoints);
    Optional.ofNullable(timeoutMs).map(Duration::ofMillis).ifPresent(builder::timeout);
    Optional.ofNullable(attemptsMax).ifPresent(builder::attemptsMax);
    builder.inOrder(inOrder).token(token).ca(ca).tlsName(tlsName).name(client);
    Optional.ofNullable(cert).ifPresent(pem -> builder.certificate(pem, key));
    return (tokenFile == null ? builder : builder.tokenSource(this::readToken)).build();
  }

  private String readToken() {
    try {
      return Files.readString(Path.of(tokenFile));
    } catch (IOException unreadable) {
      throw new UncheckedIOException(unreadable);
    }
  }

  private Content content() {
    if (text != null) {
      return Content.ofText(text);
    }
    return json != null
        ? Content.ofJson(json.toString())
        : Content.ofBytes(Base64.getDecoder().decode(bytes));
  }

  private Envelope envelope() {
    Envelope envelope =
        Envelope.to(to, content())
            .withId(messageId)
            .with(
                fields -> {
                  fields.setPerformative(performative).setConversationId(conversationId);
                  fields.setReplyWith(replyWith).putAllHeaders(headers);
                  Optional.ofNullable(contentType).ifPresent(fields::setContentType);
                });
    return timeoutMs == null ? envelope : envelope.withTimeout(Duration.ofMillis(timeoutMs));
  }

  private void sendMany(CaxtonClient caxton) {
    Semaphore places = new Semaphore(width);
    AtomicReference<Throwable> failed = new AtomicReference<>();
    for (int n = 0; n < count && failed.get() == null; n++) {
      places.acquireUninterruptibly();
      caxton
          .sendAsync(Envelope.to(receivers[n % receivers.length], String.valueOf(n)))
          .whenComplete(
              (sent, failure) -> {
                failed.compareAndSet(null, failure);
                places.release();
              });
    }
    places.acquireUninterruptibly(width);
    if (failed.get() != null) {
      throw (RuntimeException) failed.get();
    }
  }

  private Map<String, Object> ask(CaxtonClient caxton) {
    Consumer<Content> onPart = part -> write("event", Map.of("text", part.text()));
    Reply reply = parts ? caxton.ask(envelope(), onPart) : caxton.ask(envelope());
    return Map.of(
        "id", reply.id(),
        "duplicate", reply.isDuplicate(),
        "sender", reply.message().getSender(),
        "content", read(reply));
  }

  private Object read(Reply reply) {
    return switch (as) {
      case "bytes" -> Base64.getEncoder().encodeToString(reply.bytes());
      case "json" -> JsonParser.parseString(reply.text());
      default -> reply.text();
    };
  }

  private void serve(CaxtonClient caxton) {
    ServeOptions options = new ServeOptions(slots, queueSlots, Duration.ofMillis(leaseMs));
    server = caxton.serve(queue, options, this::handle);
    SERVING.put(id, this);
    server.awaitReady();
    write("event", Map.of("isReady", true));
    server.await();
  }

  private void stop() {
    new Thread(abort ? server::abort : server::close).start();
  }

  private Content handle(Task task) throws InterruptedException {
    String input = task.content().type().equals("text/plain") ? task.text() : "";
    write(
        "event",
        Map.of(
            "key", task.idempotencyKey(),
            "attempt", task.attempt(),
            "sender", task.sender(),
            "text", input));
    return switch (input) {
      case "retry" -> {
        task.progress(Content.ofText("half"));
        yield task.lastProgress().orElseThrow();
      }
      case "crash" -> throw new AssertionError("broken");
      case "reject" -> throw new TaskRejection("no funds");
      case "interrupt" -> throw new TaskInterruption("cut off");
      case "deep-crash" -> {
        RuntimeException outer = new IllegalStateException("outer", new AssertionError("broken"));
        outer.getCause().initCause(outer);
        outer.addSuppressed(new TaskRejection("no funds"));
        throw outer;
      }
      case "deep-reject" ->
          throw new CompletionException(new ExecutionException(new TaskRejection("no funds")));
      case "deep-cut" -> {
        RuntimeException rejection = new TaskRejection("no funds");
        rejection.addSuppressed(new IllegalStateException(new TaskInterruption("cut off")));
        throw new CompletionException(rejection);
      }
      case "unencodable" -> new Content(null, "text/plain");
      case "huge" -> Content.ofBytes(new byte[(1 << 25) + 1]);
      case "nothing" -> null;
      case "flood" -> {
        for (int n = 0; n < 400; n++) {
          task.progress(Content.ofBytes(new byte[16384]));
          Thread.sleep(1);
        }
        write("event", Map.of("isFlooded", true));
        yield null;
      }
      case "hang" -> {
        task.progress(Content.ofText("waiting"));
        try {
          Thread.sleep(Long.MAX_VALUE);
        } finally {
          write("event", Map.of("abortedBy", task.cancelReason().orElseThrow()));
        }
        yield null;
      }
      case "quit", "quit-reject" -> {
        try {
          Thread.sleep(Long.MAX_VALUE);
        } catch (InterruptedException aborted) {
          if (task.text().equals("quit-reject")) {
            throw new TaskRejection("gave up");
          }
        }
        yield null;
      }
      case "hold" -> {
        released.await();
        yield Content.ofJson("{\"held\":true}");
      }
      default -> task.content();
    };
  }

  private void subscribe(CaxtonClient caxton) {
    var filter = SubscribeMessagesRequest.newBuilder().setAddress(address);
    try (Subscription events = caxton.subscribe(filter.setResumeToken(resumeToken).build())) {
      SUBSCRIPTIONS.put(id, events);
      write("event", Map.of("resumeToken", events.resumeToken()));
      for (SubscribeMessagesResponse event : events) {
        write(
            "event",
            Map.of(
                "id", event.getMessage().getId(),
                "text", Content.of(event.getMessage()).text(),
                "resumeToken", events.resumeToken()));
      }
    }
  }
}
