package caxton.client;

import java.time.Duration;
import java.util.Iterator;
import java.util.Optional;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Consumer;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * The events of a method that streams. One thread at a time may read them, and any thread may close
 * the stream. Reading blocks, and throws a {@link CaxtonException} if the stream fails.
 *
 * @param <E> the type of the events
 */
public sealed class EventStream<E> implements Iterable<E>, AutoCloseable permits Subscription {
  private static final Duration LONG_WAIT = Duration.ofDays(1);

  volatile ServerStream<E> source;
  private volatile boolean isClosed;

  EventStream(ServerStream<E> source) {
    this.source = source;
  }

  @Override
  public Iterator<E> iterator() {
    return Spliterators.iterator(spliterator());
  }

  @Override
  public Spliterator<E> spliterator() {
    return new Spliterators.AbstractSpliterator<>(Long.MAX_VALUE, Spliterator.ORDERED) {
      @Override
      public boolean tryAdvance(Consumer<? super E> action) {
        Optional<E> event = Optional.empty();
        while (event.isEmpty() && !hasEnded()) {
          event = poll(LONG_WAIT);
        }
        event.ifPresent(action);
        return event.isPresent();
      }
    };
  }

  /** Returns the events as a stream, whose {@code close} closes this one. */
  public Stream<E> stream() {
    return StreamSupport.stream(spliterator(), false).onClose(this::close);
  }

  /** Ends the stream. A loop over it ends without an exception. */
  @Override
  public void close() {
    isClosed = true;
    source.cancel();
  }

  boolean isClosed() {
    return isClosed;
  }

  boolean hasEnded() {
    return isClosed || source.hasEnded();
  }

  /** Returns the next event, or nothing at the end of the stream or of {@code wait}. */
  Optional<E> poll(Duration wait) {
    try {
      return source.poll(wait);
    } catch (InterruptedException interruption) {
      close();
      throw Futures.interrupted(interruption);
    } catch (CaxtonException failure) {
      if (isClosed) {
        return Optional.empty();
      }
      throw failure;
    }
  }
}
