package sluice.client;

import java.util.function.IntConsumer;

/** When to look for the leader. A follower forwards each call, so the search only saves time. */
final class LeaderSearch {
    /** A client that makes fewer requests, such as that of a script, gains nothing from a search. */
    private static final int FORWARDED_MIN = 8;
    /** The pause doubles while the leader stays the same, because no address may lead to it. */
    private static final long PAUSE_MS = 1000;
    private static final long PAUSE_MS_MAX = 300_000;

    /** Probes all nodes except one, in the background. */
    private final IntConsumer start;
    private long forwarded;
    private String sought = "";
    private long pauseMs;
    private long nextAt;

    LeaderSearch(IntConsumer start) {
        this.start = start;
    }

    /** Records that a follower of this leader has answered a request. */
    void noteForwarded(Route route, int follower, String leader) {
        if (isOfCheckout(route) && claimSearch(leader)) {
            start.accept(follower);
        }
    }

    private synchronized boolean claimSearch(String leader) {
        long now = Clock.nowMs();
        boolean isSame = leader.equals(sought);
        if (++forwarded < FORWARDED_MIN || isSame && now < nextAt) {
            return false;
        }
        pauseMs = isSame ? Math.min(2 * pauseMs, PAUSE_MS_MAX) : PAUSE_MS;
        nextAt = now + pauseMs;
        sought = leader;
        return true;
    }

    /** With other calls, a follower relieves the leader. Their account may not be allowed to probe. */
    private static boolean isOfCheckout(Route route) {
        return route.kind().isFramed() || route.kind() == Route.Kind.TAKE
            || route.kind() == Route.Kind.SETTLE && !route.path().contains("{group}");
    }
}
