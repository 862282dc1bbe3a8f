package sluice.client;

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
    /** A hold follows this many tags at once. Then other calls race for its cart, and it pauses. */
    private static final int PROMPT_TAGS = 4;

    private final CompletableFuture<Reply> end = new CompletableFuture<>();
    private final Cluster cluster;
    private final Terms terms;
    private Request request;
    private boolean inDoubt;
    private int attempts;
    private int tags;
    private int refusalsInARow;
    private long pauseMs = PAUSE_MS;
    /** Null until a node has failed. */
    private String cause;

    Retries(Cluster cluster, Request request, Terms terms) {
        this.cluster = cluster;
        this.request = request;
        this.terms = terms;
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

    private void afterReply(Reply reply) {
        var answer = reply.answer();
        if (answer.serverTimeMs() != null) {
            cluster.ids.correct(answer.serverTimeMs());
        }
        String status = answer.text("status");
        // For a payment, `unknown` is an answer, and not a status of a later server.
        boolean isForStaff = request.route() == ShopCall.SETTLE && status.equals("unknown");
        if (reply.status() == Status.UNKNOWN && !isForStaff) {
            throw new OutcomeUnknown("the status " + status + " is unknown", request.id());
        }
        if (reply.refusesTag(request)) {
            followTag((String) reply.document().get("tag"));
        } else if (inDoubt && reply.code() == 429) {
            // "Later" says nothing about the earlier attempt.
            long retryAfterMs = answer.numberOrZero("retry_after_ms");
            afterFailure(Failure.later("a retry was " + answer.status(), retryAfterMs));
        } else {
            end.complete(reply.withDoubt(inDoubt));
        }
    }

    /**
     * Repeats a hold with the tag that its cart has now.
     *
     * <p>Nobody does so for the late copy of a call that has ended, so that copy changes nothing. The call
     * keeps its turn meanwhile, so no later call of this client for the cart can overtake it.
     */
    private void followTag(String tag) {
        request = request.withTag(tag);
        long waitMs = ++tags > PROMPT_TAGS ? ThreadLocalRandom.current().nextLong(PAUSE_MS) : 0;
        if (waitMs >= terms.leftMs()) {
            cause = "other calls have changed the cart until the timeout";
            throw error();
        }
        attemptAfter(waitMs);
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
        attemptAfter(waitMs);
    }

    private void attemptAfter(long waitMs) {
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
        return error();
    }

    private SluiceException error() {
        return inDoubt ? new OutcomeUnknown(cause, request.id()) : new Unavailable(cause, request.id());
    }
}
