package sluice.client;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Lets the calls for one id run one after the other. */
final class IdOrder {
    /** For each id with a running call, the later calls. Null if there are none. */
    private final Map<String, Deque<CompletableFuture<Boolean>>> later = new HashMap<>();

    /** A UUID is the same id with and without its hyphens. */
    static String keyOf(String id) {
        return id.length() == 32 || id.length() == 36 ? id.replace("-", "").toLowerCase(Locale.ROOT) : id;
    }

    /** Returns a future if the id has an earlier call, and else null. Unless it gives false, leave later. */
    CompletableFuture<Boolean> enter(String key, Terms terms) {
        CompletableFuture<Boolean> turn;
        synchronized (this) {
            if (!later.containsKey(key)) {
                later.put(key, null);
                return null;
            }
            turn = new CompletableFuture<>();
            later.computeIfAbsent(key, absent -> new ArrayDeque<>()).addLast(turn);
        }
        var timer = Threads.at(terms.deadline(), () -> turn.complete(false));
        turn.thenRun(() -> timer.cancel(false));
        terms.caller().onStop(() -> turn.complete(false));
        return turn;
    }

    void leave(String key) {
        CompletableFuture<Boolean> next;
        synchronized (this) {
            var waiting = later.get(key);
            if (waiting == null || waiting.isEmpty()) {
                later.remove(key);
                return;
            }
            next = waiting.removeFirst();
        }
        // On this thread, many calls that each fail at once would overflow the stack.
        Threads.at(Clock.nowMs(), () -> {
            if (!next.complete(true)) {
                leave(key);
            }
        });
    }
}
