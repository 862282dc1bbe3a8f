package sluice.client;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.EnumSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/** Leads a call to its answer, or to the error that says whether it may have taken effect. */
record Outcomes(Cluster cluster) {
    /** These say nothing about an earlier copy of the request. */
    private static final Set<Status> DENIED =
        EnumSet.of(Status.UNAUTHENTICATED, Status.FORBIDDEN, Status.FULL);
    private static final Set<Status> BAD = EnumSet.of(Status.INVALID, Status.TOO_OLD, Status.MAYBE_FORGOTTEN);

    /** Makes a call, and waits for it. */
    Reply call(Route route, Fields fields) {
        var caller = Caller.thisThread();
        var call = start(route, fields, caller);
        if (call.isDone()) {
            return caller.await(call);
        }
        var lane = cluster.laneOf(route);
        var woken = call.whenComplete((reply, error) -> lane.startWaking());
        try {
            return caller.await(woken);
        } finally {
            lane.endWaking();
        }
    }

    /** Admits a call, lets it wait for the earlier calls for its id, and makes it. */
    CompletableFuture<Reply> start(Route route, Fields fields, Caller caller) {
        var options = cluster.options;
        String trace = Tracing.checked(fields.traceparent == null ? options.trace.get() : fields.traceparent);
        var given = Request.of(route, fields, trace);
        boolean isOwnId = route.takesId() && given.id().isEmpty();
        var request = isOwnId ? given.withId(cluster.ids.next()) : given;
        cluster.failFast(request);
        var calls = cluster.laneOf(route).calls;
        if (calls.incrementAndGet() > options.callsMax) {
            calls.decrementAndGet();
            throw new Unavailable(options.callsMax + " calls already wait, see callsMax", request.id());
        }
        long timeoutMs = fields.timeoutMs == 0 ? options.timeoutMs : fields.timeoutMs;
        var terms = Terms.fromNow(timeoutMs, request.waitMs(), caller);
        // Nobody else knows an id of the client yet.
        var place = cluster.idOrder.enter(given.id(), subjectOf(fields), terms);
        var first = place.turn().thenCompose(hasTurn -> {
            if (!hasTurn) {
                throw new Unavailable("an earlier call for this id has not ended", request.id());
            }
            // A read sees the earlier calls, but a change must not wait for it.
            if (route.isRead()) {
                place.leave();
            }
            return cluster.attempt(request, terms, true);
        });
        var finished = first.thenCompose(result -> finish(request, terms, result, isOwnId));
        return finished.whenComplete((reply, error) -> {
            calls.decrementAndGet();
            place.leave();
        });
    }

    private CompletableFuture<Reply> finish(Request request, Terms terms, Result first, boolean isOwnId) {
        if (first instanceof Reply reply && isOutcome(reply.status()) && !reply.refusesTag(request)) {
            return completedFuture(reply);
        }
        return retry(request, terms, first).thenCompose(reply -> {
            boolean hasWrongTime =
                reply.status() == Status.TOO_OLD || "id_time_ms".equals(reply.answer().field());
            if (!isOwnId || !hasWrongTime) {
                return completedFuture(reply);
            }
            // The answer has corrected the clock.
            var again = request.withId(cluster.ids.next());
            var newTerms = Terms.fromNow(terms.timeoutMs(), 0, terms.caller());
            return cluster.attempt(again, newTerms, false).thenCompose(it -> retry(again, newTerms, it));
        }).thenApply(reply -> {
            boolean isRefusal =
                reply.status() == Status.FULL && request.shortCall() != null && request.shortCall().isHold();
            if (!isOutcome(reply.status()) && reply.status() != Status.UNKNOWN && !isRefusal) {
                throw new Rejected(reply.answer());
            }
            return reply;
        });
    }

    private CompletableFuture<Reply> retry(Request request, Terms terms, Result first) {
        return new Retries(cluster, request, terms).after(first).thenApply(Outcomes::unlessDenied);
    }

    static Throwable causeOf(Throwable error) {
        return error instanceof CompletionException ? error.getCause() : error;
    }

    /** The cart or the order for whose earlier calls a call waits, beside those for its id. */
    private static String subjectOf(Fields fields) {
        var call = fields.shortCall;
        Object cart = call != null && call.isHold() ? call.first() : fields.values.get("cart");
        return cart == null ? (String) fields.values.getOrDefault("order", "") : cart + "#";
    }

    private static boolean isOutcome(Status status) {
        return status != Status.UNKNOWN && !DENIED.contains(status) && !BAD.contains(status);
    }

    private static Reply unlessDenied(Reply reply) {
        if (reply.inDoubt() && DENIED.contains(reply.status())) {
            throw new OutcomeUnknown("a retry was " + reply.status(), reply.answer().id());
        }
        return reply;
    }
}
