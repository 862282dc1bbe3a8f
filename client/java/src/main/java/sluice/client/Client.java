package sluice.client;

import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import sluice.client.SluiceException.Unavailable;

/**
 * The client of a cluster. Share one among all threads; it connects at the first call.
 *
 * <p>A refusal is an {@link Answer}, so always check {@link Answer#ok}. Calls block. An interrupt
 * ends a call with a {@link SluiceException}, and stays set. Numbers in answers and events are
 * unsigned, so print those of 2^63 or more with {@link Long#toUnsignedString(long)}.
 */
public final class Client extends Calls implements AutoCloseable {
    private final Cluster cluster;
    /** Each running call or consumer has a read lock, so that {@link #close} can wait for them. */
    private final ReentrantReadWriteLock running = new ReentrantReadWriteLock();

    /** Takes the URLs of the HTTP ports, with commas between them. */
    public Client(String nodes) {
        this(nodes, options -> {});
    }

    /** Takes options too, such as {@code options -> options.token(token)}. */
    public Client(String nodes, Consumer<ClientOptions> options) {
        var chosen = new ClientOptions();
        options.accept(chosen);
        cluster = new Cluster(Objects.requireNonNull(nodes, "name the URL of a node"), chosen);
    }

    /** Returns an id that you can store before the call that uses it. */
    public String newId() {
        return cluster.ids.next();
    }

    /**
     * Passes the events of an existing group to the handler, on this thread, until an interrupt or
     * {@link #close}. An event is acknowledged after its handler has returned, so it can come again
     * after a crash. Failures go to the {@link System.Logger} named {@code sluice}.
     */
    public void consume(String group, EventHandler handler) {
        consume(group, handler, options -> {});
    }

    /** Like {@link #consume(String, EventHandler)}, with options. */
    public void consume(String group, EventHandler handler, Consumer<ConsumeOptions> options) {
        var chosen = new ConsumeOptions();
        options.accept(chosen);
        enter();
        try {
            new Member(cluster, group, handler, chosen).run();
        } finally {
            running.readLock().unlock();
        }
    }

    /**
     * Refuses new calls, and stops the consumers. Waits for those that have begun, at most as long as
     * a call can take. The JDK closes the connections when it collects the client.
     */
    @Override
    public void close() {
        cluster.isClosed = true;
        long waitMs = cluster.options.timeoutMs + cluster.options.resolveTimeoutMs;
        try {
            boolean isInHandler = running.getReadHoldCount() > 0;
            if (!isInHandler && running.writeLock().tryLock(waitMs, TimeUnit.MILLISECONDS)) {
                running.writeLock().unlock();
            }
        } catch (InterruptedException interrupt) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    Answer call(Route route, Fields fields) {
        enter();
        try {
            return new Outcomes(cluster).call(route, fields);
        } finally {
            running.readLock().unlock();
        }
    }

    private void enter() {
        if (cluster.isClosed || !running.readLock().tryLock()) {
            throw new Unavailable("the client is closed", "");
        }
    }
}
