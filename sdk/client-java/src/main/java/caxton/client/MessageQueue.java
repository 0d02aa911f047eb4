package caxton.client;

import caxton.v1.MessageAnswer;
import caxton.v1.OutgoingMessage;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;

/**
 * The order and the ids of the sends and asks of a client. Entries leave in the order in which they
 * were made, also when they are repeated, unless an earlier one holds their receiver back. The lock
 * of {@link MessageCalls} guards the queue and its entries.
 */
final class MessageQueue {
  private static final SecureRandom RANDOM = new SecureRandom();

  /** Number of receivers from which on all free series are forgotten. */
  private static final int RECEIVERS_MAX = 65_536;

  /** A send or an ask, with all its attempts. */
  static final class Entry implements Comparable<Entry> {
    final Call call;
    final boolean isAsk;
    private final long number;
    OutgoingMessage message;

    /** The token and the outcome of the present attempt. */
    String token;

    CompletableFuture<MessageAnswer> outcome;

    /** The stream that owes an answer, or null. */
    Exchange exchange;

    boolean isSettled;
    private boolean holdsBack;
    private Series series;

    private Entry(Call call, OutgoingMessage message, boolean isAsk, long number) {
      this.call = call;
      this.message = message;
      this.isAsk = isAsk;
      this.number = number;
    }

    @Override
    public int compareTo(Entry other) {
      return Long.compare(number, other.number);
    }
  }

  /** The id cx.SERIES.N. The field id of OutgoingMessage in message.proto says why. */
  private record Series(String prefix, long last) {}

  private record Held(TreeSet<Entry> holders, PriorityQueue<Entry> entries) {
    boolean stops(Entry entry) {
      return !holders.isEmpty() && holders.first().number < entry.number;
    }
  }

  private final PriorityQueue<Entry> ready = new PriorityQueue<>();
  private final Map<String, Held> held = new HashMap<>();
  private final Map<String, Deque<Series>> free = new HashMap<>();
  private long lastNumber;

  /** Gives a call its place. It holds later calls back while it looks for a node. */
  Entry register(Call call, OutgoingMessage message, boolean isAsk) {
    Entry entry = new Entry(call, message, isAsk, ++lastNumber);
    hold(entry);
    return entry;
  }

  void add(Entry entry) {
    release(entry);
    ready.add(entry);
  }

  /** Returns the next entry that may leave, or null. */
  Entry peek() {
    for (Entry entry = ready.peek(); entry != null; entry = ready.peek()) {
      if (!entry.isSettled) {
        Held others = held.get(entry.message.getReceiver());
        if (others == null || !others.stops(entry)) {
          return entry;
        }
        others.entries.add(entry);
      }
      ready.remove();
    }
    return null;
  }

  Entry poll() {
    return peek() == null ? null : ready.remove();
  }

  void hold(Entry entry) {
    if (!entry.holdsBack && !entry.isSettled) {
      entry.holdsBack = true;
      held.computeIfAbsent(
              entry.message.getReceiver(), _ -> new Held(new TreeSet<>(), new PriorityQueue<>()))
          .holders
          .add(entry);
    }
  }

  /** Returns true if the entry has held calls back, which may leave now. */
  boolean release(Entry entry) {
    if (!entry.holdsBack) {
      return false;
    }
    entry.holdsBack = false;
    Held others = held.get(entry.message.getReceiver());
    others.holders.remove(entry);
    int before = ready.size();
    while (!others.entries.isEmpty() && !others.stops(others.entries.peek())) {
      ready.add(others.entries.remove());
    }
    if (others.holders.isEmpty()) {
      held.remove(entry.message.getReceiver());
    }
    return ready.size() > before;
  }

  /** A message without an id could not be sent again safely. */
  void giveId(Entry entry) {
    if (!entry.message.getId().isEmpty()) {
      return;
    }
    String receiver = entry.message.getReceiver();
    Deque<Series> own = free.get(receiver);
    Series used = own == null || own.isEmpty() ? newSeries(receiver) : own.pop();
    entry.series = new Series(used.prefix, used.last + 1);
    entry.message = entry.message.toBuilder().setId(used.prefix + entry.series.last).build();
  }

  void succeeded(Entry entry) {
    if (entry.series == null) {
      return;
    }
    if (free.size() > RECEIVERS_MAX) {
      free.clear();
    }
    free.computeIfAbsent(entry.message.getReceiver(), _ -> new ArrayDeque<>()).push(entry.series);
  }

  private static Series newSeries(String receiver) {
    boolean hasKey = receiver.indexOf('/') != receiver.lastIndexOf('/');
    int fnv = 0x811c9dc5;
    for (byte b : (hasKey ? receiver : receiver + "/default").getBytes(StandardCharsets.UTF_8)) {
      fnv = (fnv ^ (b & 0xff)) * 0x01000193;
    }
    HexFormat hex = HexFormat.of();
    return new Series("cx." + hex.toHexDigits(fnv) + hex.toHexDigits(RANDOM.nextLong()) + ".", 0);
  }
}
