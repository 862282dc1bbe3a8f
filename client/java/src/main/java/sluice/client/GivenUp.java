package sluice.client;

import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Keeps a delayed hold from undoing a later one: see docs/reference/http.md.
 *
 * <p>Each request with holds has a random number. If a hold gets no answer, the next request for its
 * cart lists this number, and the node gives that attempt up first. Each hold has one instance.
 */
final class GivenUp {
    private static final int CARTS_MAX = 10_000;
    private static final int ATTEMPTS_MAX = 32;

    /** For each cart, the attempts that no request is about to give up. */
    private static final Map<String, List<String>> UNANSWERED = new LinkedHashMap<>();
    private static volatile boolean hasUnanswered;

    /** The number of the request that has the hold, or null. */
    private volatile String attempt;
    private volatile List<String> earlier = List.of();

    /** Call this when the holds leave together. */
    static String headers(List<Attempt> holds) {
        String number = HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextLong());
        var listed = new LinkedHashSet<String>();
        for (var hold : holds) {
            var call = hold.request.shopCall();
            call.givenUp().depart(call.subject(), number).forEach(listed::add);
        }
        String header = "Sluice-Attempt: " + number + "\r\n";
        return listed.isEmpty() ? header : header + "Sluice-Given-Up: " + String.join(",", listed) + "\r\n";
    }

    static void noteFailure(Request request, boolean wasSent) {
        var call = request.shopCall();
        if (call != null && call.isHold()) {
            call.givenUp().fail(call.subject(), wasSent);
        }
    }

    private List<String> depart(String cart, String number) {
        attempt = number;
        if (hasUnanswered && earlier.isEmpty()) {
            synchronized (UNANSWERED) {
                var found = UNANSWERED.remove(cart);
                earlier = found == null ? List.of() : found;
                hasUnanswered = !UNANSWERED.isEmpty();
            }
        }
        return earlier;
    }

    private void fail(String cart, boolean wasSent) {
        var all = new ArrayList<>(earlier);
        String last = attempt;
        if (wasSent && last != null) {
            all.add(last);
        }
        attempt = null;
        earlier = List.of();
        if (all.isEmpty()) {
            return;
        }
        synchronized (UNANSWERED) {
            UNANSWERED.put(cart, all.subList(Math.max(0, all.size() - ATTEMPTS_MAX), all.size()));
            if (UNANSWERED.size() > CARTS_MAX) {
                UNANSWERED.remove(UNANSWERED.keySet().iterator().next());
            }
            hasUnanswered = true;
        }
    }
}
