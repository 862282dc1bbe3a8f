package sluice.client;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Lets the calls for one id run one after the other. */
final class IdOrder {
    /** A call in the queues of its ids. Only a return has two. */
    final class Place {
        private final List<String> keys = new ArrayList<>(2);
        private final CompletableFuture<Boolean> turn = new CompletableFuture<>();
        /** The queues in which it is not the first. */
        private int behind;

        /** Gives false if the call is stopped or has no time left. */
        CompletableFuture<Boolean> turn() {
            return turn;
        }

        /** A second call does nothing. */
        void leave() {
            synchronized (IdOrder.this) {
                for (String key : keys) {
                    var queue = queues.get(key);
                    boolean wasFirst = queue.get(0) == this;
                    queue.remove(this);
                    if (queue.isEmpty()) {
                        queues.remove(key);
                    } else if (wasFirst) {
                        queue.get(0).advance();
                    }
                }
                keys.clear();
            }
        }

        private void join(String id) {
            // A UUID is the same id with and without its hyphens.
            boolean mayBeUuid = id.length() == 32 || id.length() == 36;
            String key = mayBeUuid ? id.replace("-", "").toLowerCase(Locale.ROOT) : id;
            if (!key.isEmpty() && !keys.contains(key)) {
                var queue = queues.computeIfAbsent(key, absent -> new ArrayList<>(1));
                behind += queue.isEmpty() ? 0 : 1;
                queue.add(this);
                keys.add(key);
            }
        }

        private void advance() {
            // On this thread, many calls that each fail at once would overflow the stack.
            if (--behind == 0) {
                Threads.at(Clock.nowMs(), () -> turn.complete(true));
            }
        }
    }

    /** For each id, the running call and the later ones. */
    private final Map<String, List<Place>> queues = new HashMap<>();

    /** An empty id has no queue. */
    Place enter(String id, String order, Terms terms) {
        var place = new Place();
        synchronized (this) {
            place.join(id);
            place.join(order);
            if (place.behind == 0) {
                place.turn.complete(true);
                return place;
            }
        }
        var timer = Threads.at(terms.deadline(), () -> place.turn.complete(false));
        place.turn.thenRun(() -> timer.cancel(false));
        terms.caller().onStop(() -> place.turn.complete(false));
        return place;
    }
}
