package sluice.client;

import java.net.http.HttpClient;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Unavailable;

/** Sends a request to one node after the other, and knows whether any of them answers. */
final class Cluster {
    /** In doubt, an earlier copy of the request may have arrived, or may still arrive. */
    record Reply(Answer answer, boolean inDoubt) {}

    /** Exists from a call that has run out of time until the next answer. */
    private static final class Outage {
        volatile String cause;
    }

    /** The first and the longest pause after all nodes have failed. */
    private static final long PAUSE_MS = 25;
    private static final long PAUSE_MS_MAX = 500;
    /** Calls still fail for this long after the nodes are back. */
    private static final long PROBE_PAUSE_MS = 200;
    /** A cheap request that needs a leader. */
    private static final Route PROBE = new Route("GET", "/v1/reservations/probe", false);

    final Ids ids = new Ids();
    final ClientOptions options;
    volatile boolean isClosed;
    private final List<Endpoint> endpoints;
    private final AtomicInteger current;
    private final AtomicReference<Outage> outage = new AtomicReference<>();

    Cluster(String nodes, ClientOptions options) {
        this.options = options;
        var builder = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .proxy(HttpClient.Builder.NO_PROXY);
        var http = (options.tls == null ? builder : builder.sslContext(options.tls)).build();
        endpoints = Stream.of(nodes.split(",", -1))
            .map(url -> new Endpoint(http, url, options.token)).toList();
        if ((options.tls != null || nodes.contains("https://")) && nodes.contains("http://")) {
            throw new IllegalArgumentException("with caFile or an https:// node, each URL needs https://");
        }
        current = new AtomicInteger(ThreadLocalRandom.current().nextInt(endpoints.size()));
    }

    static void startDaemon(String name, Runnable work) {
        var thread = new Thread(work, name);
        thread.setDaemon(true);
        thread.start();
    }

    void failFast(Request request) {
        var known = outage.get();
        if (known != null && known.cause != null) {
            throw new Unavailable("no node answers: " + known.cause, request.id());
        }
    }

    Reply retry(Request request, long timeoutMs, boolean wasSent) {
        long deadline = Clock.nowMs() + timeoutMs + request.route().waitMs();
        long pauseMs = PAUSE_MS;
        boolean inDoubt = wasSent;
        String cause = "no time is left";
        var thread = Thread.currentThread();
        for (int attempts = 1; Clock.nowMs() < deadline && !thread.isInterrupted(); attempts++) {
            var attempt = attempt(request, deadline - Clock.nowMs(), current.get());
            var answer = attempt.answer();
            // An attempt that the deadline has cut short says less than the one before it.
            if (attempts == 1 || deadline - Clock.nowMs() > PAUSE_MS) {
                cause = attempt.cause();
            }
            if (answer == null) {
                inDoubt |= attempt.wasSent();
                if (attempts % endpoints.size() != 0) {
                    continue;
                }
            } else if (answer.status() == Status.UNKNOWN) {
                throw new OutcomeUnknown("the status " + answer.text("status") + " is unknown", request.id());
            } else if (!(inDoubt && attempt.mustWait())) {
                return new Reply(answer, inDoubt);
            }
            long randomMs = ThreadLocalRandom.current().nextLong(pauseMs / 2, pauseMs);
            long waitMs = Math.max(randomMs, attempt.retryAfterMs());
            if (waitMs >= deadline - Clock.nowMs()) {
                break;
            }
            Clock.sleep(waitMs);
            pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
        }
        var suspected = new Outage();
        if (thread.isInterrupted()) {
            cause = "the thread was interrupted";
        } else if (outage.compareAndSet(null, suspected)) {
            startDaemon("sluice-probe", () -> watch(suspected));
        }
        throw inDoubt ? new OutcomeUnknown(cause, request.id()) : new Unavailable(cause, request.id());
    }

    Optional<Answer> once(Route route, Fields fields) {
        var request = Request.of(route, fields);
        return Optional.ofNullable(attempt(request, Long.MAX_VALUE, current.get()).answer());
    }

    private Endpoint.Attempt attempt(Request request, long leftMs, int node) {
        long timeoutMs = Math.min(leftMs, options.attemptTimeoutMs + request.route().waitMs());
        var attempt = endpoints.get(node).send(request, timeoutMs);
        if (attempt.answer() == null) {
            current.compareAndSet(node, (node + 1) % endpoints.size());
        } else {
            outage.set(null);
            Optional.ofNullable(attempt.answer().serverTimeMs()).ifPresent(ids::correct);
        }
        return attempt;
    }

    /** Probes the nodes until one answers. Calls fail fast once each of them has failed. */
    private void watch(Outage suspected) {
        var probe = new Request(PROBE, PROBE.path(), "", "");
        int first = current.get();
        int node = first;
        try {
            while (outage.get() == suspected && !isClosed && !Thread.interrupted()) {
                var attempt = attempt(probe, Long.MAX_VALUE, node);
                node = (node + 1) % endpoints.size();
                if (attempt.answer() == null && node == first) {
                    suspected.cause = attempt.cause();
                    Clock.sleep(PROBE_PAUSE_MS);
                }
            }
        } finally {
            // Without this thread, nothing would end the outage.
            outage.compareAndSet(suspected, null);
        }
    }
}
