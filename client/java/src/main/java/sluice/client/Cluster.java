package sluice.client;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import sluice.client.SluiceException.Unavailable;

/** Passes each attempt to its lane, and knows whether any node answers. */
final class Cluster {
    /** Calls still fail for this long after the nodes are back. */
    private static final long PROBE_PAUSE_MS = 200;
    /** A cheap request that needs a leader. */
    private static final Route PROBE = new Route(
        "showReservation", "GET", "/v1/reservations/probe", Route.Kind.PROBE, false, List.of(), 0, false);

    final Ids ids = new Ids();
    final IdOrder idOrder = new IdOrder();
    final IdOrder cartOrder = new IdOrder();
    final ClientOptions options;
    final Nodes nodes;
    volatile boolean isClosed;
    private final Map<Route.Kind, Lane> lanes = new EnumMap<>(Route.Kind.class);

    Cluster(String urls, ClientOptions options) {
        this.options = options;
        nodes = new Nodes(urls, options, new LeaderSearch(this::probeOthers));
        for (var kind : Route.Kind.values()) {
            lanes.put(kind, new Lane(nodes, kind));
        }
        lanes.get(Route.Kind.HOLD).pairWith(lanes.get(Route.Kind.PAY));
    }

    Lane laneOf(Route route) {
        return lanes.get(route.kind());
    }

    void failFast(Request request) {
        var known = nodes.outage.get();
        if (known != null && known.cause != null) {
            throw new Unavailable("no node answers: " + known.cause, request.id());
        }
    }

    CompletableFuture<Result> attempt(Request request, Terms terms, boolean isFirst) {
        return send(new Attempt(request, terms, isFirst, Attempt.ANY_NODE));
    }

    /** Makes one attempt, and waits for it. */
    Optional<Answer> once(Route route, Fields fields) {
        var result = once(route, fields, Attempt.ANY_NODE);
        return result instanceof Reply reply ? Optional.of(reply.answer()) : Optional.empty();
    }

    /** Starts to probe the nodes, unless this is under way. */
    void watch() {
        var suspected = new Nodes.Outage();
        if (nodes.outage.compareAndSet(null, suspected)) {
            Threads.CARRIERS.execute(() -> probe(suspected));
        }
    }

    private Result once(Route route, Fields fields, int node) {
        var terms = Terms.fromNow(options.attemptTimeoutMs, 0, Caller.thisThread());
        return terms.caller().await(send(new Attempt(Request.of(route, fields, ""), terms, false, node)));
    }

    private CompletableFuture<Result> send(Attempt attempt) {
        attempt.terms.caller().onStop(attempt::giveUp);
        if (!attempt.isDone()) {
            laneOf(attempt.request.route()).send(attempt);
        }
        return attempt.result;
    }

    /** The probes leave together, so that a silent node delays no other. */
    private void probeOthers(int follower) {
        try {
            IntStream.range(0, nodes.endpoints.size())
                .filter(node -> node != follower && !isClosed)
                .forEach(node -> Threads.CARRIERS.execute(() -> once(PROBE, new Fields(), node)));
        } catch (OutOfMemoryError noThread) {
            // The follower goes on forwarding.
        }
    }

    /** Probes the nodes until one answers. Calls fail fast once each of them has failed. */
    private void probe(Nodes.Outage suspected) {
        int first = nodes.preferred.get();
        int node = first;
        try {
            while (nodes.outage.get() == suspected && !isClosed) {
                if (!(once(PROBE, new Fields(), node) instanceof Failure failure)) {
                    nodes.preferred.set(node);
                    return;
                }
                // A proxy may refuse probes, and still pass on other calls.
                if (failure.isLocal() || failure.isRefusal()) {
                    return;
                }
                node = (node + 1) % nodes.endpoints.size();
                if (node == first) {
                    suspected.cause = failure.cause();
                    Clock.sleep(PROBE_PAUSE_MS);
                }
            }
        } finally {
            // Without this thread, nothing would end the outage.
            nodes.outage.compareAndSet(suspected, null);
        }
    }
}
