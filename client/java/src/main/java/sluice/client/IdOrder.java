package sluice.client;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Lets the calls for one id run one after the other. */
final class IdOrder {
    /** A call in the queues of its ids. Only a return has two. An empty id has no queue. */
    final class Place {
        /** Null if the call need not wait. Gives false if it is stopped or has no time left. */
        CompletableFuture<Boolean> turn;
        private String first;
        private String second;
        /** The queues in which it is not the first. */
        private int behind;

        /** A second call does nothing. */
        void leave() {
            if (first.isEmpty() && second.isEmpty()) {
                return;
            }
            synchronized (IdOrder.this) {
                leave(first);
                leave(second);
                first = "";
                second = "";
            }
        }

        private void join(String key) {
            if (!key.isEmpty() && later.putIfAbsent(key, NOBODY) != null) {
                later.replace(key, NOBODY, new ArrayList<>());
                later.get(key).add(this);
                behind++;
            }
        }

        private void leave(String key) {
            var waiting = key.isEmpty() ? null : later.remove(key);
            if (waiting == null || waiting.isEmpty()) {
                return;
            }
            later.put(key, waiting);
            if (!waiting.remove(this)) {
                waiting.removeFirst().advance();
            }
        }

        private void advance() {
            // On this thread, many calls that each fail at once would overflow the stack.
            if (--behind == 0) {
                Threads.at(Clock.nowMs(), () -> turn.complete(true));
            }
        }
    }

    private static final List<Place> NOBODY = List.of();

    /** For each id with a running call, the later calls. */
    private final Map<String, List<Place>> later = new HashMap<>();

    Place enter(String id, String order, Terms terms) {
        var place = new Place();
        place.first = keyOf(id);
        place.second = keyOf(order).equals(place.first) ? "" : keyOf(order);
        if (place.first.isEmpty() && place.second.isEmpty()) {
            return place;
        }
        synchronized (this) {
            place.join(place.first);
            place.join(place.second);
            if (place.behind == 0) {
                return place;
            }
            place.turn = new CompletableFuture<>();
        }
        var timer = Threads.at(terms.deadline(), () -> place.turn.complete(false));
        place.turn.thenRun(() -> timer.cancel(false));
        terms.caller().onStop(() -> place.turn.complete(false));
        return place;
    }

    /** A UUID is the same id with and without its hyphens. */
    private static String keyOf(String id) {
        return id.length() == 32 || id.length() == 36 ? id.replace("-", "").toLowerCase(Locale.ROOT) : id;
    }
}
