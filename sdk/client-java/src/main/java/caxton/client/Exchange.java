package caxton.client;

import caxton.client.MessageQueue.Entry;
import caxton.client.Nodes.Node;
import caxton.v1.CallFailure;
import caxton.v1.ExchangeLimits;
import caxton.v1.ExchangeMessagesRequest;
import caxton.v1.ExchangeMessagesResponse;
import caxton.v1.MessageAnswer;
import caxton.v1.MessageCall;
import caxton.v1.MessageServiceGrpc;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * One stream of ExchangeMessages, to one node and with one token. message.proto has its rules.
 *
 * <p>Owns the entries that it has taken from the queue, and reports each once: with its answer, or
 * with the error of the stream. The stream ends when no caller has waited for it for some time. The
 * lock of the owner guards all fields.
 */
final class Exchange extends ClientCall.Listener<ExchangeMessagesResponse> {
  /** Time between two checks whether the limits have arrived, or the stream is idle. */
  private static final Duration CHECK = Duration.ofSeconds(1);

  /** Checks after which the client assumes that a proxy holds the limits back. */
  private static final int LIMITS_CHECKS = 2;

  /** The node begins with a request of this size while the client encodes the next one. */
  private static final int BATCH_BYTES = 256 * 1024;

  /** The most that a call adds to a request besides its message without an id. */
  private static final int CALL_BYTES = 96;

  final Node node;

  /** Number of the unanswered calls for which no caller waits. */
  int abandoned;

  private final MessageCalls owner;
  private final MessageQueue queue;
  private final String token;
  private final Call opening;
  private final ClientCall<ExchangeMessagesRequest, ExchangeMessagesResponse> stream;
  private final Map<Integer, Entry> unanswered = new HashMap<>();
  private ExchangeLimits limits;
  private int lastId;
  private int checks;
  private boolean isUsed;
  private boolean isRetired;
  private boolean isEnded;

  Exchange(MessageCalls owner, MessageQueue queue, Connection connection, Node node, String token) {
    this.owner = owner;
    this.queue = queue;
    this.node = node;
    this.token = token;
    opening = new Call(connection, connection.timeout, false);
    stream = opening.create(node, MessageServiceGrpc.getExchangeMessagesMethod(), null);
  }

  void start() {
    stream.start(this, Connection.headersOf(token));
    stream.request(Integer.MAX_VALUE);
    Futures.after(CHECK, this::check);
  }

  /** Returns true when the stream takes no more calls. */
  boolean isRetired() {
    return isRetired;
  }

  /** Writes the queued calls, as far as the limits allow. */
  void write() {
    while (limits != null && !isRetired && stream.isReady() && hasSpace() && queue.peek() != null) {
      writeBatch();
    }
    // Cancelled asks keep their places until they time out.
    if (limits != null && abandoned > limits.getCallsMax() / 2) {
      retire();
    }
  }

  /** Takes no more calls. The answers to earlier calls still arrive. */
  void retire() {
    if (isRetired) {
      return;
    }
    isRetired = true;
    unanswered.values().stream().filter(entry -> !entry.isAsk).forEach(queue::hold);
    if (!isEnded) {
      stream.halfClose();
    }
    owner.wake();
  }

  private boolean hasSpace() {
    return unanswered.size() < limits.getCallsMax();
  }

  private void writeBatch() {
    ExchangeMessagesRequest.Builder request = ExchangeMessagesRequest.newBuilder();
    int space = Math.min(BATCH_BYTES, limits.getBatchBytesMax());
    boolean hasOtherToken = false;
    Entry entry;
    while (hasSpace()
        && request.getCallsCount() < limits.getBatchCallsMax()
        && (entry = queue.peek()) != null) {
      int added = entry.message.getSerializedSize() + CALL_BYTES;
      if (added > space && request.getCallsCount() > 0) {
        break;
      }
      queue.poll();
      if (added > limits.getBatchBytesMax() || !entry.token.equals(token)) {
        hasOtherToken |= !entry.token.equals(token);
        owner.single(entry, node, true);
      } else {
        space -= added;
        request.addCalls(take(entry));
      }
    }
    if (request.getCallsCount() > 0) {
      isUsed = true;
      stream.sendMessage(request.build());
    }
    if (hasOtherToken) {
      retire();
    }
  }

  private MessageCall take(Entry entry) {
    do {
      lastId++;
    } while (unanswered.putIfAbsent(lastId, entry) != null);
    queue.giveId(entry);
    entry.exchange = this;
    entry.call.noteAttempt(true);
    return MessageCall.newBuilder()
        .setCallId(lastId)
        .setMessage(entry.call.stamped(entry.message))
        .setAsk(entry.isAsk)
        .setTimeoutMs(entry.isAsk ? (int) entry.call.remainingMs() : 0)
        .build();
  }

  @Override
  public void onReady() {
    synchronized (owner) {
      owner.wake();
    }
  }

  @Override
  public void onMessage(ExchangeMessagesResponse response) {
    synchronized (owner) {
      if (response.hasLimits()) {
        limits = response.getLimits();
      }
      for (MessageAnswer answer : response.getAnswersList()) {
        Entry entry = unanswered.remove(answer.getCallId());
        if (entry == null) {
          continue;
        }
        entry.exchange = null;
        if (entry.isSettled) {
          abandoned--;
        } else if (answer.hasFailure()) {
          CallFailure failure = answer.getFailure();
          Status status = Status.fromCodeValue(failure.getGrpcStatus());
          owner.fail(entry, node, status, Failures.trailersOf(failure.getError()));
        } else {
          owner.succeed(entry, answer);
        }
      }
      owner.wake();
    }
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    synchronized (owner) {
      boolean isOfNode =
          Failures.answerIn(trailers).isPresent()
              || Failures.isOfConnection(status, opening.isAttemptSent());
      if (limits == null && !isOfNode) {
        endUnsupported();
      } else if (!isEnded) {
        fail(status.isOk() ? Status.UNAVAILABLE.withDescription("Stream ended") : status, trailers);
      }
    }
  }

  private void fail(Status status, Metadata trailers) {
    isEnded = true;
    List<Entry> entries = new ArrayList<>(unanswered.values());
    unanswered.clear();
    // The queued calls have waited for this stream. Their next attempts look for a node.
    while (!isRetired && queue.peek() != null) {
      Entry queued = queue.poll();
      if (queued.token.equals(token)) {
        entries.add(queued);
      } else {
        owner.single(queued, node, true);
      }
    }
    for (Entry entry : entries) {
      entry.exchange = null;
      if (!entry.isSettled) {
        owner.fail(entry, node, status, trailers);
      }
    }
    retire();
  }

  private void endUnsupported() {
    if (!isEnded) {
      owner.noteUnsupported();
      cancel();
    }
  }

  private void cancel() {
    isEnded = true;
    stream.cancel("No call waits for the stream.", null);
    retire();
  }

  private void check() {
    synchronized (owner) {
      if (isEnded) {
        return;
      }
      if (limits == null && ++checks == LIMITS_CHECKS) {
        endUnsupported();
      } else if (limits != null && !isUsed && abandoned == unanswered.size()) {
        // The node does not end the stream before it has answered the calls that were abandoned.
        if (isRetired) {
          cancel();
        }
        retire();
      }
      isUsed = false;
      Futures.after(CHECK, this::check);
    }
  }
}
