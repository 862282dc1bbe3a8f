package sluice.client;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Objects;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/** The loop of one member of a consumer group. */
final class Member {
    /** The batch in work. */
    private static final class Progress {
        final String receipt;
        volatile long handledUpto;
        volatile boolean isLost;

        Progress(String receipt) {
            this.receipt = receipt;
        }
    }

    private static final long POLL_WAIT_MS = 1000;
    /** Must be well below the session timeout of the group. */
    private static final long HEARTBEAT_MS = 500;
    private static final long PAUSE_MS = 200;
    private static final long WARNING_INTERVAL_MS = 10_000;
    private static final System.Logger LOG = System.getLogger("sluice");

    private final Cluster cluster;
    private final String group;
    private final EventHandler handler;
    private final ConsumeOptions options;
    private volatile Progress progress;
    /** Is held while a heartbeat is in flight, so that none follows the end of the loop. */
    private final Object heartbeat = new Object();
    private boolean hasEnded;
    private boolean wasInterrupted;

    Member(Cluster cluster, String group, EventHandler handler, ConsumeOptions options) {
        this.cluster = cluster;
        this.group = group;
        this.handler = Objects.requireNonNull(handler, "handler");
        this.options = options;
    }

    void run() {
        var member = new Fields().put("group", group).put("member", options.member);
        Threads.named("sluice-heartbeat").newThread(this::keepSession).start();
        try {
            EventBatch lastIdle = null;
            while (!stops()) {
                var reply = insist(Routes.POLL, member.copy().put("wait_ms", POLL_WAIT_MS));
                var batch = reply != null && reply.answer().ok() ? reply.record(EventBatch::new) : null;
                // An idle group need not write the same acknowledgement each second.
                if (batch != null && !batch.equals(lastIdle)) {
                    var events = batch.events();
                    process(batch, events);
                    lastIdle = batch.status() == Status.DONE && events.isEmpty() ? batch : null;
                }
            }
        } finally {
            synchronized (heartbeat) {
                hasEnded = true;
            }
            cluster.once(Routes.LEAVE_GROUP, member);
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private void process(EventBatch batch, List<Event> events) {
        var work = new Progress(batch.receipt());
        progress = work;
        if (batch.status() == Status.GAP) {
            if (options.onGap != null) {
                options.onGap.accept(batch.gapFrom(), batch.gapTo());
            } else if (!options.passesRestores || !Boolean.TRUE.equals(batch.gapOfRestore())) {
                throw new SluiceException.Gap(batch.gapFrom(), batch.gapTo());
            }
        }
        for (var event : events) {
            if (stops() || work.isLost || !handle(event)) {
                finish(receipt(work).put("upto", work.handledUpto));
                if (!stops() && !work.isLost) {
                    // Each copy would count as a failed delivery.
                    var answer = cluster.once(Routes.NAK, receipt(work).put("sequence", event.sequence()));
                    pause(answer.map(Answer::retryAfterMs).orElse(PAUSE_MS));
                }
                return;
            }
            work.handledUpto = event.sequence();
        }
        finish(receipt(work));
    }

    private boolean handle(Event event) {
        try {
            handler.handle(event);
            return true;
        } catch (InterruptedException interrupt) {
            wasInterrupted = true;
        } catch (Exception error) {
            LOG.log(Level.ERROR, "group " + group + ": event " + event.sequence() + " has failed", error);
        }
        return false;
    }

    private void finish(Fields acknowledgement) {
        progress = null;
        wasInterrupted |= Thread.interrupted();
        insist(Routes.ACK, acknowledgement);
    }

    /** Acknowledges the progress of a slow handler. A silent member would lose its partitions. */
    private void keepSession() {
        while (!Thread.interrupted()) {
            synchronized (heartbeat) {
                if (hasEnded) {
                    return;
                }
                var work = progress;
                if (work != null) {
                    cluster.once(Routes.ACK, receipt(work).put("upto", work.handledUpto))
                        .ifPresent(answer -> work.isLost |= answer.status() == Status.NOT_MEMBER);
                }
            }
            Clock.sleep(HEARTBEAT_MS);
        }
    }

    /** Sends a request until it has an answer. Returns null if the loop stops before that. */
    private Reply insist(Route route, Fields fields) {
        long nextWarning = Clock.nowMs();
        do {
            try {
                var reply = new Outcomes(cluster).call(route, fields);
                if (reply.status() == Status.UNKNOWN_GROUP) {
                    throw new Rejected(reply.answer());
                }
                return reply;
            } catch (Unavailable | OutcomeUnknown error) {
                if (Clock.nowMs() >= nextWarning && !stops()) {
                    LOG.log(Level.WARNING, "group {0} waits for the cluster: {1}", group, error.getMessage());
                    nextWarning = Clock.nowMs() + WARNING_INTERVAL_MS;
                }
            }
            pause(PAUSE_MS);
        } while (!stops());
        return null;
    }

    private Fields receipt(Progress work) {
        return new Fields().put("group", group).put("receipt", work.receipt);
    }

    private void pause(long ms) {
        for (long left = ms; left > 0 && !stops(); left -= PAUSE_MS) {
            Clock.sleep(Math.min(left, PAUSE_MS));
        }
    }

    /** Holds an interrupt back until the end, so that the member can still acknowledge and leave. */
    private boolean stops() {
        wasInterrupted |= Thread.interrupted();
        return wasInterrupted || cluster.isClosed || options.stop.getAsBoolean();
    }
}
