package sluice.client;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.EnumSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BiConsumer;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/** Leads a call to its answer, or to the error that says whether it may have taken effect. */
record Outcomes(Cluster cluster) {
    /** These say nothing about an earlier copy of the request. */
    private static final Set<Status> DENIED =
        EnumSet.of(Status.UNAUTHENTICATED, Status.FORBIDDEN, Status.FULL);
    private static final Set<Status> BAD = EnumSet.of(Status.INVALID, Status.TOO_OLD, Status.MAYBE_FORGOTTEN);

    /** A call that is admitted. */
    private record Call(
            Outcomes outcomes, Request request, Terms terms, boolean isOwnId, IdOrder.Place place,
            BiConsumer<Reply, Throwable> onEnd) {
        void afterTurn(boolean hasTurn) {
            if (hasTurn) {
                attempt();
            } else {
                end(null, new Unavailable("an earlier call for this id has not ended", request.id()));
            }
        }

        void attempt() {
            // A read sees the earlier calls, but a change must not wait for it.
            if (request.route().isRead()) {
                place.leave();
            }
            outcomes.cluster.attempt(request, terms, true).thenAccept(this::receive);
        }

        private void receive(Result first) {
            if (first instanceof Reply reply && isOutcome(reply.status()) && !reply.refusesTag(request)) {
                end(reply, null);
            } else {
                outcomes.finish(request, terms, first, isOwnId).whenComplete(this::end);
            }
        }

        private void end(Reply reply, Throwable error) {
            outcomes.cluster.laneOf(request.route()).calls.decrementAndGet();
            place.leave();
            onEnd.accept(reply, causeOf(error));
        }
    }

    /** Makes a call, and waits for it. */
    Reply call(Route route, Fields fields) {
        var caller = Caller.thisThread();
        var call = new CompletableFuture<Reply>();
        start(route, fields, caller, (reply, error) -> {
            if (error == null) {
                call.complete(reply);
            } else {
                call.completeExceptionally(error);
            }
        });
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

    /**
     * Admits a call, lets it wait for the earlier calls for its id, and makes it. Unless this
     * throws, {@code onEnd} gets its reply or its error.
     */
    void start(Route route, Fields fields, Caller caller, BiConsumer<Reply, Throwable> onEnd) {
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
        String cart = cartOf(fields);
        // Nobody else knows an id of the client yet.
        var place = cart != null ? cluster.cartOrder.enter(cart, "", terms)
            : cluster.idOrder.enter(given.id(), (String) fields.values.getOrDefault("order", ""), terms);
        var call = new Call(this, request, terms, isOwnId, place, onEnd);
        if (place.turn == null) {
            call.attempt();
        } else {
            place.turn.thenAccept(call::afterTurn);
        }
    }

    /** Goes on after a first attempt that has no outcome. */
    private CompletableFuture<Reply> finish(Request request, Terms terms, Result first, boolean isOwnId) {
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
            boolean isRefusal = reply.status() == Status.FULL && request.route() == ShopCall.HOLD;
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

    private static String cartOf(Fields fields) {
        var call = fields.shopCall;
        return call != null && call.isHold() ? call.subject() : (String) fields.values.get("cart");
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
