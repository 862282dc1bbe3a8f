package sluice.client;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * A list in pages. Each iterator starts at its beginning, and fetches a page when it is needed.
 *
 * @param <T> the type of an entry
 */
public final class Listing<T> implements Iterable<T> {
    /** The next position is null after the last page. */
    private record Page<T>(List<T> entries, String next) {}

    private static final String START = "";

    private final Function<String, Page<T>> read;
    private final Function<String, CompletableFuture<Page<T>>> readAsync;
    private volatile Long remembersFromMs;

    /** The cursor is the parameter that asks for the next page. */
    Listing(Calls calls, Route route, Fields fields, String entries, String cursor,
            Function<Map<?, ?>, T> view) {
        Function<String, Fields> at =
            position -> position.isEmpty() ? fields : fields.copy().put(cursor, position);
        Function<Reply, Page<T>> convert = reply -> {
            View page = reply.record(document -> new View(document) {});
            remembersFromMs = page.number("remembers_from_ms");
            return new Page<>(page.list(entries, view), page.text("next"));
        };
        read = position -> convert.apply(calls.call(route, at.apply(position)));
        readAsync = position -> calls.callAsync(route, at.apply(position), convert);
    }

    private Listing(Page<T> only) {
        read = position -> only;
        readAsync = position -> CompletableFuture.completedFuture(only);
    }

    /** Returns a list with these entries, for a test. */
    public static <T> Listing<T> of(List<T> entries) {
        return new Listing<>(new Page<>(List.copyOf(entries), null));
    }

    /** After a page of orders: those that ended before this time may be missing. Else null. */
    public Long remembersFromMs() {
        return remembersFromMs;
    }

    /** Its methods block, and throw a {@link SluiceException}. After that, it goes on with the same page. */
    @Override
    public Iterator<T> iterator() {
        return new Iterator<>() {
            private Iterator<T> unread = Collections.emptyIterator();
            private String position = START;

            @Override
            public boolean hasNext() {
                while (!unread.hasNext() && position != null) {
                    var page = read.apply(position);
                    unread = page.entries().iterator();
                    position = page.next();
                }
                return unread.hasNext();
            }

            @Override
            public T next() {
                if (!hasNext()) {
                    throw new NoSuchElementException();
                }
                return unread.next();
            }
        };
    }

    /** Returns the entries as a sequential stream. */
    public Stream<T> stream() {
        return StreamSupport.stream(spliterator(), false);
    }

    /** Fetches all pages without blocking. */
    public CompletableFuture<List<T>> toListAsync() {
        return addFrom(START, new ArrayList<>());
    }

    private CompletableFuture<List<T>> addFrom(String position, List<T> all) {
        return readAsync.apply(position).thenCompose(page -> {
            all.addAll(page.entries());
            return page.next() == null ? CompletableFuture.completedFuture(all) : addFrom(page.next(), all);
        });
    }
}
