package sluice.client;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** One request, with the attempts that share it. */
final class Flight {
    final List<Attempt> attempts;
    private final Nodes nodes;
    private final int node;
    private final Endpoint endpoint;
    private final long deadline;
    private volatile Connection connection;
    private volatile boolean isAbandoned;

    Flight(Nodes nodes, List<Attempt> attempts) {
        var first = attempts.get(0);
        this.nodes = nodes;
        this.attempts = attempts;
        node = first.node == Attempt.ANY_NODE ? nodes.preferred.get() : first.node;
        endpoint = nodes.endpoints.get(node);
        deadline = Clock.nowMs() + nodes.patienceMs(first);
        if (first.request.waitMs() > 0) {
            first.result.thenRun(this::closeIfAbandoned);
        }
    }

    /** Returns whether {@link #fly} can do without a name lookup, which no deadline limits. */
    boolean takeIdleConnection() {
        if (connection == null) {
            connection = endpoint.idleConnection(deadline);
        }
        return connection != null;
    }

    /** Sends the request, runs {@code beforeFinish}, and finishes the attempts. */
    void fly(Runnable beforeFinish) {
        List<Attempt> ended = new ArrayList<>(attempts.size());
        List<Result> results;
        try {
            results = exchange(ended);
        } catch (IOException | RuntimeException error) {
            var failure = failureOf(error, !ended.isEmpty());
            if (connection != null) {
                connection.close();
                if (!failure.isLocal()) {
                    endpoint.addresses.noteFailure(connection.address);
                }
            }
            ended = ended.isEmpty() ? attempts : ended;
            results = Collections.nCopies(ended.size(), failure);
        }
        beforeFinish.run();
        var attempted = ended;
        var found = results;
        Callbacks.after(() -> finish(attempted, found));
    }

    private List<Result> exchange(List<Attempt> sent) throws IOException {
        if (!takeIdleConnection()) {
            connection = endpoint.open(deadline);
        }
        for (var attempt : attempts) {
            if (attempt.enter(Attempt.Stage.SENT)) {
                sent.add(attempt);
            }
        }
        var response = sent.isEmpty() ? null : connection.exchange(endpoint.encode(sent));
        if (response != null && response.code() >= 500) {
            endpoint.addresses.noteFailure(connection.address);
        }
        if (response == null || response.keepsAlive()) {
            endpoint.giveBack(connection);
        } else {
            connection.close();
        }
        connection = null;
        List<Result> results = response == null ? List.of() : endpoint.decode(response, sent);
        if (!results.isEmpty() && results.get(0) instanceof Reply) {
            nodes.noteLeader(sent.get(0).request.route(), node, response.leader());
        }
        return results;
    }

    /** An open long poll would take events that nobody gets. */
    private void closeIfAbandoned() {
        var open = connection;
        if (open != null && attempts.get(0).terms.caller().isStopped()) {
            isAbandoned = true;
            open.close();
        }
    }

    private Failure failureOf(Exception error, boolean wasSent) {
        if (isAbandoned || Thread.currentThread().isInterrupted()) {
            return Failure.local(Retries.STOPPED, wasSent);
        }
        boolean isLate = connection != null && connection.hasExpired();
        return isLate ? Failure.ofNode("no answer in time", wasSent) : Proxies.failureOf(error, wasSent);
    }

    private void finish(List<Attempt> ended, List<Result> results) {
        for (int index = 0; index < ended.size(); index++) {
            Result result = results.get(index);
            if (result instanceof Failure failure && !failure.isLocal()) {
                nodes.moveFrom(node);
                String cause = endpoint.url + ": " + failure.cause();
                result = new Failure(cause, failure.wasSent(), failure.retryAfterMs(), failure.origin());
            } else if (result instanceof Reply && nodes.outage.get() != null) {
                nodes.outage.set(null);
            }
            ended.get(index).result.complete(result);
        }
    }
}
