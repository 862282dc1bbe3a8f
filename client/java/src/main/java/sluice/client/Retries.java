package sluice.client;

import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Unavailable;

/** Sends one request to one node after the other, until it has a reply or its time is up. */
final class Retries {
    static final String STOPPED = "the call was interrupted or cancelled";

    /** The first and the longest pause after all nodes have failed. */
    private static final long PAUSE_MS = 25;
    private static final long PAUSE_MS_MAX = 500;

    private final CompletableFuture<Reply> end = new CompletableFuture<>();
    private final Cluster cluster;
    private final Request request;
    private final Terms terms;
    private boolean inDoubt;
    private int attempts;
    private int refusalsInARow;
    private long pauseMs = PAUSE_MS;
    /** Null until a node has failed. */
    private String cause;

    Retries(Cluster cluster, Request request, Terms terms, boolean inDoubt) {
        this.cluster = cluster;
        this.request = request;
        this.terms = terms;
        this.inDoubt = inDoubt;
    }

    /** Goes on after the result of a first attempt. Can fail as unavailable or unknown. */
    CompletableFuture<Reply> after(Result result) {
        try {
            if (result instanceof Reply reply) {
                afterReply(reply);
            } else {
                afterFailure((Failure) result);
            }
        } catch (RuntimeException error) {
            end.completeExceptionally(error);
        }
        return end;
    }

    /** Why the retries have ended without an answer. */
    String cause() {
        return Objects.requireNonNullElse(cause, "no answer");
    }

    private void afterReply(Reply reply) {
        var answer = reply.answer();
        if (answer.serverTimeMs() != null) {
            cluster.ids.correct(answer.serverTimeMs());
        }
        String status = answer.text("status");
        // For a payment, `unknown` is an answer, and not a status of a later server.
        boolean isForStaff = request.route().equals(Routes.SETTLE) && status.equals("unknown");
        if (reply.status() == Status.UNKNOWN && !isForStaff) {
            throw new OutcomeUnknown("the status " + status + " is unknown", request.id());
        }
        if (inDoubt && reply.code() == 429) {
            // "Later" says nothing about the earlier attempt.
            long retryAfterMs = answer.numberOrZero("retry_after_ms");
            afterFailure(Failure.later("a retry was " + answer.status(), retryAfterMs));
        } else {
            end.complete(new Reply(reply.code(), reply.status(), reply.fields(), reply.document(), inDoubt));
        }
    }

    private void afterFailure(Failure failure) {
        GivenUp.noteFailure(request, failure.wasSent());
        inDoubt |= failure.wasSent() && !request.route().isRead();
        if (failure.isLocal() || terms.caller().isStopped()) {
            throw giveUp(failure);
        }
        // An attempt that the deadline has cut short says less than the one before it.
        if (++attempts == 1 || terms.leftMs() > PAUSE_MS) {
            cause = failure.cause();
        }
        refusalsInARow = failure.isRefusal() ? refusalsInARow + 1 : 0;
        if (refusalsInARow == cluster.nodes.endpoints.size()) {
            throw giveUp(failure);
        }
        long waitMs = 0;
        if (attempts % cluster.nodes.endpoints.size() == 0) {
            long randomMs = ThreadLocalRandom.current().nextLong(pauseMs / 2, pauseMs);
            waitMs = Math.max(randomMs, failure.retryAfterMs());
            pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
        }
        // Each copy of a nak would count as a failed delivery.
        if (waitMs >= terms.leftMs() || inDoubt && request.route() == Routes.NAK) {
            throw giveUp(failure);
        }
        var pause = new CompletableFuture<Void>();
        terms.caller().onStop(() -> pause.complete(null));
        Threads.at(Clock.nowMs() + waitMs, () -> pause.complete(null));
        pause.thenCompose(nothing -> cluster.attempt(request, terms, false)).thenAccept(this::after);
    }

    private SluiceException giveUp(Failure last) {
        if (terms.caller().isStopped()) {
            cause = STOPPED;
        } else if (cause == null) {
            // A call that has only waited in the client knows nothing about the nodes.
            cause = last.cause();
        } else if (!last.isRefusal()) {
            cluster.watch();
        }
        return inDoubt ? new OutcomeUnknown(cause, request.id()) : new Unavailable(cause, request.id());
    }
}
