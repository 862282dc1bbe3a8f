package sluice.client;

import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/** Which node gets the next request, and what the lanes have learnt about the nodes. */
final class Nodes {
    /** Exists from a call that has run out of time until the next answer. */
    static final class Outage {
        /** Null until each node has failed a probe. */
        volatile String cause;
    }

    final List<Endpoint> endpoints;
    final AtomicInteger preferred;
    final AtomicReference<Outage> outage = new AtomicReference<>();
    /** Whether a node has named a leader. */
    volatile boolean isCluster;
    private final ClientOptions options;
    private final LeaderSearch search;

    Nodes(String urls, ClientOptions options, LeaderSearch search) {
        this.search = search;
        this.options = options;
        var tls = Tls.contextOf(options, urls.contains("https://"));
        endpoints = Stream.of(urls.split(",", -1)).map(url -> new Endpoint(url, tls, options)).toList();
        if (tls != null && urls.contains("http://")) {
            throw new IllegalArgumentException(
                "with a certificate or an https:// node, each URL needs https://");
        }
        preferred = new AtomicInteger(ThreadLocalRandom.current().nextInt(endpoints.size()));
    }

    /** The time for a request. Neither a wait in the client nor a hasty call shortens it. */
    long patienceMs(Attempt attempt) {
        long timeoutMs = Math.max(options.timeoutMs, attempt.terms.timeoutMs());
        return Math.min(options.attemptTimeoutMs, timeoutMs) + attempt.request.waitMs();
    }

    /** Takes what a node has said about the leader in an answer. */
    void noteLeader(Route route, int index, String leader) {
        if (!isCluster && !leader.isEmpty()) {
            isCluster = true;
        }
        if (leader.equals("self")) {
            if (route.kind() == Route.Kind.PROBE) {
                preferred.set(index);
            }
        } else if (!leader.isEmpty() && index == preferred.get()) {
            search.noteForwarded(route, index, leader);
        }
    }

    void moveFrom(int index) {
        preferred.compareAndSet(index, (index + 1) % endpoints.size());
    }
}
