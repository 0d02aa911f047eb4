package caxton.client;

import java.time.Duration;

/**
 * The options of {@link CaxtonClient#serve}. Immutable: methods return a copy.
 *
 * @param slots tasks that this program runs at once
 * @param queueSlots tasks that all programs of the queue run at once, or 0 for no limit. If
 *     programs differ, the lowest limit counts
 * @param lease time without a renewal after which an attempt counts as lost. Zero means 30 seconds,
 *     but only 5 once the node has seen the connection break
 */
public record ServeOptions(int slots, int queueSlots, Duration lease) {
  /** Has 10 slots, no limit for the queue, and the default lease. */
  public static final ServeOptions DEFAULT = new ServeOptions(10, 0, Duration.ZERO);

  /** Refuses values that the protocol would misread. */
  public ServeOptions {
    if (queueSlots < 0) {
      throw new IllegalArgumentException("queueSlots must be 0 or more, found " + queueSlots);
    }
    boolean isShort = !lease.isZero() && lease.compareTo(Duration.ofSeconds(1)) < 0;
    if (isShort || lease.compareTo(Duration.ofDays(1)) > 0) {
      throw new IllegalArgumentException("The lease must be 1 second to 1 day, found " + lease);
    }
  }

  /** Returns a copy with these slots. */
  public ServeOptions withSlots(int slots) {
    return new ServeOptions(slots, queueSlots, lease);
  }

  /** Returns a copy with this limit for the queue. */
  public ServeOptions withQueueSlots(int queueSlots) {
    return new ServeOptions(slots, queueSlots, lease);
  }

  /** Returns a copy with this lease. */
  public ServeOptions withLease(Duration lease) {
    return new ServeOptions(slots, queueSlots, lease);
  }
}
