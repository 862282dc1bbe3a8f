package sluice.client;

import java.util.concurrent.CompletableFuture;

/** Sends a request once. Its result runs the next steps of the call, so never finish it under a lock. */
final class Attempt {
    enum Stage { QUEUED, CONNECTING, SENT }

    /** The node that is preferred when the attempt leaves. */
    static final int ANY_NODE = -1;

    final Request request;
    final Terms terms;
    /** A later attempt does not wait behind newer calls. */
    final boolean isFirst;
    final int node;
    final CompletableFuture<Result> result = new CompletableFuture<>();
    final int length;
    private Stage stage = Stage.QUEUED;
    private volatile boolean isGivenUp;

    Attempt(Request request, Terms terms, boolean isFirst, int node) {
        this.request = request;
        this.terms = terms;
        this.isFirst = isFirst;
        this.node = node;
        length = request.length();
    }

    boolean isDone() {
        return isGivenUp || result.isDone();
    }

    /** Returns false if the caller has left. */
    synchronized boolean enter(Stage next) {
        if (!isGivenUp) {
            stage = next;
        }
        return !isGivenUp;
    }

    /** Ends the attempt at its deadline, or because its call was stopped. */
    void giveUp() {
        Stage last;
        synchronized (this) {
            isGivenUp = true;
            last = stage;
        }
        if (terms.caller().isStopped()) {
            result.complete(Failure.local(Retries.STOPPED, last == Stage.SENT));
        } else if (last == Stage.QUEUED) {
            result.complete(Failure.local("the call has waited too long in the client", false));
        } else {
            result.complete(Failure.ofNode("no answer in time", last == Stage.SENT));
        }
    }
}
