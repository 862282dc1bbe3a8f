package sluice.client;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/**
 * The attempts that wait for one another, and how they share requests.
 *
 * <p>An attempt leaves as soon as the lane has room for another request, together with all that wait.
 * So a single caller never waits, and many callers make batches by themselves. A thread that is alone
 * sends its request itself. Otherwise a <em>carrier</em> thread does, so that the deadline or the
 * interrupt of one caller never concerns another one.
 *
 * <p>The threads and callbacks that a response wakes run one by one, and many call again at once. So
 * the carrier of this response holds a small batch back until all of them have run. A buyer goes from
 * the lane of holds to that of settles, so these two also wait for the callers of each other.
 */
final class Lane {
    /** With fewer requests in flight, one that stalls would delay more calls. With more, batches shrink. */
    private static final int BATCHES_MAX = 4;
    /** The same for calls that each need their own request, and so their own connection and carrier. */
    private static final int SINGLES_MAX = 256;
    /** The limit of the server, and a length that fits into the usual buffer of a load balancer. */
    private static final int BATCH_CALLS_MAX = 256;
    private static final int BATCH_LENGTH_MAX = 14_000;
    /** A batch of this size waits for nobody. The node works on it while the other threads run. */
    private static final int EARLY_BATCH = 24;
    /** The same for a cluster, where each further batch costs a sync or a heartbeat on every node. */
    private static final int EARLY_BATCH_IN_CLUSTER = 96;
    /** It holds the batch back no longer, because slow callbacks of the shop can delay the others. */
    private static final long GATHER_MS_MAX = 2;
    /**
     * A call that has only this share of its timeout left stays in the client. In an overload, each call
     * would otherwise leave too late for its answer, and so have an unknown outcome.
     */
    private static final double TIME_LEFT_MIN = 0.1;
    /** A call outlasts its deadline by this time, so that a request with the same timeout ends first. */
    private static final long GRACE_MS = 10;
    /** For this many attempts that wait, two checks of the deadlines are one more millisecond apart. */
    private static final int CHECKS_PER_MS = 2000;

    /** The calls that have begun and not ended. */
    final AtomicInteger calls = new AtomicInteger();
    /** The woken threads and callbacks that have not run yet, and the carriers that are waking some. */
    private AtomicInteger waking = new AtomicInteger();
    /** The lane that shares this count, or this one. */
    private Lane partner = this;
    private final Nodes nodes;
    private final Route.Kind kind;
    /** These also have attempts whose callers have left. */
    private final Deque<Attempt> firstAttempts = new ArrayDeque<>();
    private final Deque<Attempt> laterAttempts = new ArrayDeque<>();
    private final List<Flight> flights = new ArrayList<>();
    /** The carriers that are about to take their next request, and those that sleep. */
    private int gatherers;
    private int sleepers;
    private boolean isCarrierComing;
    private volatile boolean wasCrowded;
    /** One timer serves all deadlines. */
    private long checkAt = Long.MAX_VALUE;

    Lane(Nodes nodes, Route.Kind kind) {
        this.nodes = nodes;
        this.kind = kind;
    }

    /** Call it before either lane is in use. */
    void pairWith(Lane other) {
        partner = other;
        other.partner = this;
        other.waking = waking;
    }

    /** Blocks only if the caller of the attempt is this thread, and would wait for it anyway. */
    void send(Attempt attempt) {
        Flight own = null;
        boolean needsCarrier = false;
        synchronized (this) {
            planCheck(attempt.terms.deadline());
            if (maySendItself(attempt) && attempt.enter(Attempt.Stage.CONNECTING)) {
                own = new Flight(nodes, List.of(attempt));
                flights.add(own);
            } else {
                (attempt.isFirst ? firstAttempts : laterAttempts).addLast(attempt);
                needsCarrier = claimCarrier();
            }
        }
        if (own != null) {
            needsCarrier = flyOwn(own);
        }
        if (needsCarrier) {
            startCarrier();
        }
    }

    /** Runs a callback of the shop, which counts as waking until it begins. */
    void callBack(Runnable callback) {
        startWaking();
        Callbacks.start(() -> {
            endWaking();
            callback.run();
        });
    }

    /** Pair each call with one of {@link #endWaking}. */
    void startWaking() {
        waking.incrementAndGet();
    }

    void endWaking() {
        if (waking.decrementAndGet() == 0) {
            callCarrier();
            partner.callCarrier();
        }
    }

    private void callCarrier() {
        if (claimCarrier()) {
            startCarrier();
        }
    }

    private boolean maySendItself(Attempt attempt) {
        if (!attempt.terms.caller().isThisThread() || waiting() > 0 || !hasRoom()) {
            return false;
        }
        if (makesBatches() && (wasCrowded || !flights.isEmpty())) {
            return false;
        }
        return nodes.patienceMs(attempt) <= attempt.terms.leftMs() + GRACE_MS;
    }

    /** Returns whether a carrier is needed afterwards. */
    private boolean flyOwn(Flight flight) {
        boolean isConnected = flight.takeIdleConnection();
        if (isConnected) {
            flight.fly(() -> {});
        }
        synchronized (this) {
            flights.remove(flight);
            var attempt = flight.attempts.getFirst();
            if (!isConnected && attempt.enter(Attempt.Stage.QUEUED)) {
                laterAttempts.addFirst(attempt);
            }
            return claimCarrier();
        }
    }

    private synchronized boolean claimCarrier() {
        boolean isNeeded = !isCarrierComing && mayLeave();
        if (isNeeded && sleepers > 0) {
            notify();
            return false;
        }
        isCarrierComing |= isNeeded;
        return isNeeded;
    }

    private void startCarrier() {
        try {
            Threads.CARRIERS.execute(this::carry);
        } catch (OutOfMemoryError noThread) {
            // The attempts wait for a carrier that exists, or until their deadlines.
            synchronized (this) {
                isCarrierComing = false;
            }
        }
    }

    private void carry() {
        Flight flight = null;
        do {
            var late = new ArrayList<Attempt>(0);
            if (flight != null && waking.decrementAndGet() == 0 && partner != this) {
                partner.callCarrier();
            }
            boolean needsHelp;
            synchronized (this) {
                if (flight == null) {
                    isCarrierComing = false;
                    // A caller that is alone has nobody to wait for.
                    if (partner != this && partner.wasCrowded) {
                        gatherers++;
                        endGathering();
                    }
                } else {
                    flights.remove(flight);
                    endGathering();
                }
                flight = board(late);
                needsHelp = claimCarrier();
            }
            if (needsHelp) {
                startCarrier();
            }
            late.forEach(Attempt::giveUp);
            if (flight != null) {
                flight.fly(this::startGathering);
            }
        } while (flight != null);
    }

    private synchronized void startGathering() {
        gatherers++;
        waking.incrementAndGet();
    }

    private void endGathering() {
        if (mayGrow()) {
            sleepers++;
            try {
                wait(GATHER_MS_MAX);
            } catch (InterruptedException interrupt) {
                // Nobody owns a carrier, so this only ends its wait.
            }
            sleepers--;
        }
        gatherers--;
    }

    /** Takes the attempts for the next request. Returns null if there is none. */
    private Flight board(List<Attempt> late) {
        if (!mayLeave()) {
            return null;
        }
        int callsMax = makesBatches() ? BATCH_CALLS_MAX : 1;
        var attempts = new ArrayList<Attempt>(Math.min(callsMax, waiting()));
        long now = Clock.nowMs();
        for (int length = 0; waiting() > 0 && attempts.size() < callsMax; ) {
            var queue = laterAttempts.isEmpty() ? firstAttempts : laterAttempts;
            var attempt = queue.getFirst();
            if (!attempts.isEmpty() && length + attempt.length > BATCH_LENGTH_MAX) {
                break;
            }
            queue.removeFirst();
            long leftMs = attempt.terms.deadline() - now;
            if (attempt.isFirst && leftMs < TIME_LEFT_MIN * attempt.terms.timeoutMs()) {
                late.add(attempt);
            } else if (attempt.enter(Attempt.Stage.CONNECTING)) {
                length += attempt.length;
                attempts.add(attempt);
            }
        }
        if (attempts.isEmpty()) {
            return null;
        }
        wasCrowded = attempts.size() > 1 || !flights.isEmpty();
        var flight = new Flight(nodes, attempts);
        flights.add(flight);
        return flight;
    }

    private int waiting() {
        return firstAttempts.size() + laterAttempts.size();
    }

    private boolean mayLeave() {
        return waiting() > 0 && !mayGrow() && hasRoom();
    }

    private boolean mayGrow() {
        int enough = nodes.isCluster ? EARLY_BATCH_IN_CLUSTER : EARLY_BATCH;
        return gatherers > 0 && waking.get() > 0 && waiting() < enough && makesBatches();
    }

    private boolean makesBatches() {
        return kind.isFramed()
                || kind.isBatched() && nodes.endpoints.get(nodes.preferred.get()).takesBatches();
    }

    private boolean hasRoom() {
        return flights.size() < (makesBatches() ? BATCHES_MAX : SINGLES_MAX);
    }

    private void planCheck(long deadline) {
        if (deadline < checkAt) {
            checkAt = deadline;
            Threads.at(deadline + GRACE_MS, () -> expire(deadline));
        }
    }

    private void expire(long plannedFor) {
        var due = new ArrayList<Attempt>();
        synchronized (this) {
            if (plannedFor != checkAt) {
                return;
            }
            long now = Clock.nowMs();
            long earliest = Long.MAX_VALUE;
            var flying = flights.stream().map(flight -> flight.attempts);
            for (var attempts : Stream.concat(Stream.of(firstAttempts, laterAttempts), flying).toList()) {
                for (var attempt : attempts) {
                    if (attempt.isDone()) {
                        continue;
                    } else if (attempt.terms.deadline() <= now) {
                        due.add(attempt);
                    } else {
                        earliest = Math.min(earliest, attempt.terms.deadline());
                    }
                }
            }
            checkAt = Long.MAX_VALUE;
            planCheck(Math.max(earliest, now + waiting() / CHECKS_PER_MS));
        }
        due.forEach(Attempt::giveUp);
    }
}
