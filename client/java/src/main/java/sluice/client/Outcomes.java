package sluice.client;

import java.util.Map;
import java.util.Objects;
import java.util.Set;
import sluice.client.SluiceException.Aborted;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Rejected;

/** Leads a call to an outcome that stays true, whatever copies of its request are on their way. */
record Outcomes(Cluster cluster) {
    private static final Route RESOLVE = new Route("POST", "/v1/reservations/{id}/resolve", false);
    /** These say nothing about an earlier copy of the request. */
    private static final Set<Status> DENIED = Set.of(Status.UNAUTHENTICATED, Status.FORBIDDEN, Status.FULL);
    private static final Set<Status> BAD = Set.of(Status.INVALID, Status.TOO_OLD, Status.MAYBE_FORGOTTEN);
    private static final Set<Status> DONE = Set.of(Status.RESERVED, Status.CONFIRMED, Status.DONE);

    Answer call(Route route, Fields fields) {
        var request = Request.of(route, fields);
        cluster.failFast(request);
        String id = request.id().isEmpty() ? Ids.ofTicket(fields.toMap().get("ticket")) : request.id();
        Answer answer;
        if (!route.takesId()) {
            // Such a request sets a state. No resolve could stop its copies.
            answer = ask(request, cluster.options.timeoutMs, false);
        } else if (!id.isEmpty()) {
            answer = decide(request.withId(id), false);
        } else {
            answer = decide(request.withId(cluster.ids.next()), true);
            if (answer.status() == Status.TOO_OLD || "id_time_ms".equals(answer.field())) {
                // The answer has corrected the clock.
                answer = decide(request.withId(cluster.ids.next()), true);
            }
        }
        if (DENIED.contains(answer.status()) || BAD.contains(answer.status())) {
            throw new Rejected(answer);
        }
        return route.path().equals(RESOLVE.path()) ? resolved(answer) : answer;
    }

    private Answer decide(Request request, boolean isOwnId) {
        Cluster.Reply reply;
        try {
            reply = cluster.retry(request, cluster.options.timeoutMs, false);
        } catch (OutcomeUnknown unanswered) {
            return resolve(request, isOwnId, null);
        }
        var answer = reply.answer();
        // A leader that crashes forgets its refusals, and the next one would accept the lost copy.
        boolean isFinal = !reply.inDoubt() || answer.ok() || answer.status() == Status.INVALID;
        return isFinal ? answer : resolve(request, isOwnId, answer);
    }

    private Answer resolve(Request request, boolean isOwnId, Answer refusal) {
        long timeoutMs = cluster.options.resolveTimeoutMs;
        long deadline = Clock.nowMs() + timeoutMs;
        var found = ask(Request.of(RESOLVE, new Fields().put("id", request.id())), timeoutMs, true);
        var status = found.status();
        if (status != Status.TOMBSTONE && status != Status.REFUSED && !BAD.contains(status)) {
            // The caller's id may belong to another order. The server compares the two.
            return isOwnId ? resolved(found) : ask(request, deadline - Clock.nowMs(), true);
        }
        if (refusal != null) {
            return refusal;
        }
        if (status == Status.TOMBSTONE || isOwnId && status == Status.TOO_OLD) {
            throw new Aborted(request.id());
        }
        String reason = Objects.requireNonNullElse(found.refusal(), status.toString());
        return new Answer(found.with(Map.of("status", reason, "ok", false)));
    }

    private Answer ask(Request request, long timeoutMs, boolean wasSent) {
        var reply = cluster.retry(request, timeoutMs, wasSent);
        if (reply.inDoubt() && DENIED.contains(reply.answer().status())) {
            throw new OutcomeUnknown("a retry was " + reply.answer().status(), request.id());
        }
        return reply.answer();
    }

    private static Answer resolved(Answer answer) {
        return new Answer(answer.with(Map.of("ok", DONE.contains(answer.status()))));
    }
}
