package sluice.client;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.EnumSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import sluice.client.SluiceException.Aborted;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/** Leads a call to an outcome that stays true, whatever copies of its request are on their way. */
record Outcomes(Cluster cluster) {
    /** A return whose id is never resolved, because its caller repeats it until it has an answer. */
    static final Route RETURN_ONCE = Routes.RETURN_UNITS.copy();

    /** These say nothing about an earlier copy of the request. */
    private static final Set<Status> DENIED =
        EnumSet.of(Status.UNAUTHENTICATED, Status.FORBIDDEN, Status.FULL);
    private static final Set<Status> BAD =
        EnumSet.of(Status.INVALID, Status.TOO_OLD, Status.MAYBE_FORGOTTEN, Status.NEEDS_UPGRADE);
    private static final Set<Status> DONE = EnumSet.of(Status.RESERVED, Status.CONFIRMED, Status.DONE);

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
        String id = given.id().isEmpty() ? Ids.ofTicket(fields.values.get("ticket")) : given.id();
        boolean isOwnId = route.takesId() && id.isEmpty();
        var request = route.takesId() ? given.withId(isOwnId ? cluster.ids.next() : id) : given;
        cluster.failFast(request);
        var calls = cluster.laneOf(route).calls;
        if (calls.incrementAndGet() > options.callsMax) {
            calls.decrementAndGet();
            throw new Unavailable(options.callsMax + " calls already wait, see callsMax", request.id());
        }
        long timeoutMs = fields.timeoutMs == 0 ? options.timeoutMs : fields.timeoutMs;
        var terms = Terms.fromNow(timeoutMs, request.waitMs(), caller);
        // Nobody else knows an id of the client yet.
        var place = cluster.idOrder.enter(id, subjectOf(fields), terms);
        var first = place.turn().thenCompose(hasTurn -> {
            if (!hasTurn) {
                throw new Unavailable("an earlier call for this id has not ended", request.id());
            }
            // A read sees the earlier calls, but a confirm must not wait for it.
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
            return completedFuture(request.route() == Routes.RESOLVE ? resolved(reply) : reply);
        }
        // A request without an id sets a state. No resolve could stop its copies.
        boolean mayResolve = request.route().takesId() && request.route() != RETURN_ONCE
            && !SluiceShopCall.uses(request.route());
        var decided = mayResolve ? decide(request, terms, first, isOwnId)
            : new Retries(cluster, request, terms, false).after(first).thenApply(Outcomes::unlessDenied);
        return decided.thenCompose(reply -> {
            boolean hasWrongTime =
                reply.status() == Status.TOO_OLD || "id_time_ms".equals(reply.answer().field());
            if (!isOwnId || !hasWrongTime) {
                return completedFuture(reply);
            }
            // The answer has corrected the clock.
            var again = request.withId(cluster.ids.next());
            var newTerms = Terms.fromNow(terms.timeoutMs(), 0, terms.caller());
            return cluster.attempt(again, newTerms, false)
                .thenCompose(it -> decide(again, newTerms, it, true));
        }).thenApply(reply -> {
            boolean isRefusal =
                reply.status() == Status.FULL && request.shortCall() != null && request.shortCall().isHold();
            if (!isOutcome(reply.status()) && reply.status() != Status.UNKNOWN && !isRefusal) {
                throw new Rejected(reply.answer());
            }
            return request.route() == Routes.RESOLVE ? resolved(reply) : reply;
        });
    }

    private CompletableFuture<Reply> decide(Request request, Terms terms, Result first, boolean isOwnId) {
        var retries = new Retries(cluster, request, terms, false);
        return retries.after(first).handle((reply, error) -> {
            if (error != null && !(causeOf(error) instanceof OutcomeUnknown)) {
                return CompletableFuture.<Reply>failedFuture(error);
            }
            // A leader that crashes forgets its refusals, and the next one would accept the lost copy.
            boolean isFinal = error == null
                && (!reply.inDoubt() || reply.answer().ok() || reply.status() == Status.INVALID);
            return isFinal ? completedFuture(reply)
                : resolve(request, terms.caller(), isOwnId, reply, retries.cause());
        }).thenCompose(outcome -> outcome);
    }

    /** The refusal is null if the request has no reply, and the cause then says why. */
    private CompletableFuture<Reply> resolve(
            Request request, Caller caller, boolean isOwnId, Reply refusal, String cause) {
        var terms = Terms.fromNow(cluster.options.resolveTimeoutMs, 0, caller);
        var resolve = Request.of(Routes.RESOLVE, new Fields().put("id", request.id()), "");
        return askInDoubt(resolve, terms).thenCompose(found -> {
            var status = found.status();
            if (status != Status.TOMBSTONE && status != Status.REFUSED && !BAD.contains(status)) {
                // The caller's id may belong to another order. The server compares the two.
                return isOwnId ? completedFuture(resolved(found)) : askInDoubt(request, terms);
            }
            if (refusal != null) {
                return completedFuture(refusal);
            }
            if (status == Status.TOMBSTONE || isOwnId && status == Status.TOO_OLD) {
                throw new Aborted(cause, request.id());
            }
            String reason = Objects.requireNonNullElse(found.answer().refusal(), status.toString());
            return completedFuture(found.withAnswer(Map.of("status", reason, "ok", false)));
        });
    }

    private CompletableFuture<Reply> askInDoubt(Request request, Terms terms) {
        return cluster.attempt(request, terms, false)
            .thenCompose(new Retries(cluster, request, terms, true)::after)
            .thenApply(Outcomes::unlessDenied);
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

    private static Reply resolved(Reply reply) {
        return reply.withAnswer(Map.of("ok", DONE.contains(reply.status())));
    }
}
