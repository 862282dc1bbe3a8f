package sluice.client;

import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import sluice.client.SluiceException.Unavailable;

/**
 * The client of a cluster. Share one among all threads; it connects at the first call.
 *
 * <p>A refusal is an {@link Answer}, so always check {@link Answer#ok}. An interrupt ends a blocking
 * call with a {@link SluiceException}, and stays set. Numbers in answers and events are unsigned, so
 * print those of 2^63 or more with {@link Long#toUnsignedString(long)}.
 *
 * <p>A call whose name ends with {@code Async} does not block. Its future completes on a small pool of
 * threads, so give slow callbacks your own executor. Cancelling the future stops the call.
 */
public final class Client extends Calls implements AutoCloseable {
    private static final BiConsumer<Reply, Throwable> UNOBSERVED = (reply, error) -> {};

    private final Cluster cluster;
    private final Outcomes outcomes;
    private final Goals goals = new Goals(this);
    /** The calls and the consumers that {@link #close} waits for. */
    private final AtomicInteger running = new AtomicInteger();
    private final ThreadLocal<Boolean> isConsuming = new ThreadLocal<>();

    /** Takes the URLs of the HTTP ports, with commas between them. */
    public Client(String nodes) {
        this(nodes, options -> {});
    }

    /** Takes options too, such as {@code options -> options.token(token)}. */
    public Client(String nodes, Consumer<ClientOptions> options) {
        var chosen = new ClientOptions();
        options.accept(chosen);
        cluster = new Cluster(Objects.requireNonNull(nodes, "name the URL of a node"), chosen);
        outcomes = new Outcomes(cluster);
    }

    /** Like {@code returnUnits}, but once for each key of an order. Repeat it after any error. */
    public Answer returnOnce(String order, String key, Consumer<ReturnUnitsOptions> options) {
        return goals.returnOnce(order, key, ReturnUnitsOptions.of(options));
    }

    /**
     * Makes the free, held and sold units of a product add up to {@code stock}, or creates it. It never
     * touches a hold or a sale. If these need more, the answer is {@code INSUFFICIENT}.
     */
    public Answer setStock(String product, long stock) {
        return goals.setStock(product, stock);
    }

    /** Like {@link ClientOptions#observer}, for the calls from now on. It adds no observer twice. */
    public void addObserver(CallObserver observer) {
        cluster.options.observers.addIfAbsent(Objects.requireNonNull(observer));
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
        isConsuming.set(true);
        try {
            new Member(cluster, group, handler, chosen).run();
        } finally {
            isConsuming.remove();
            running.decrementAndGet();
        }
    }

    /**
     * Refuses new calls, stops the consumers, and closes the connections. Waits for the calls that have
     * begun, at most for the timeout and one further attempt.
     */
    @Override
    public void close() {
        cluster.isClosed = true;
        long deadline = Clock.nowMs() + cluster.options.timeoutMs + cluster.options.attemptTimeoutMs;
        var thread = Thread.currentThread();
        boolean mayWait = isConsuming.get() == null;
        while (mayWait && running.get() > 0 && Clock.nowMs() < deadline && !thread.isInterrupted()) {
            Clock.sleep(1);
        }
        cluster.nodes.endpoints.forEach(Endpoint::close);
    }

    @Override
    Reply call(Route route, Fields fields) {
        enter();
        BiConsumer<Reply, Throwable> end = UNOBSERVED;
        try {
            end = observe(route);
            Reply reply = outcomes.call(route, fields);
            end.accept(reply, null);
            return reply;
        } catch (RuntimeException error) {
            end.accept(null, error);
            throw error;
        } finally {
            running.decrementAndGet();
        }
    }

    @Override
    <T> CompletableFuture<T> callAsync(Route route, Fields fields, Function<Reply, T> result) {
        var caller = Caller.inBackground();
        var end = observe(route);
        var future = new CompletableFuture<T>();
        try {
            start(route, fields, caller, (reply, error) -> {
                caller.onStop(null);
                end.accept(reply, error);
                if (!future.isDone()) {
                    cluster.laneOf(route).callBack(() -> complete(future, reply, error, result));
                }
                running.decrementAndGet();
            });
        } catch (SluiceException error) {
            end.accept(null, error);
            return CompletableFuture.failedFuture(error);
        } catch (RuntimeException error) {
            end.accept(null, error);
            throw error;
        }
        // This also covers `orTimeout`.
        future.whenComplete((value, error) -> caller.stop());
        return future;
    }

    /** Tells the observers of a call. Returns what tells them of its end. */
    private BiConsumer<Reply, Throwable> observe(Route route) {
        BiConsumer<Reply, Throwable> all = UNOBSERVED;
        try {
            for (var observer : cluster.options.observers) {
                var end = observer.begin(new CallObserver.Call(route.operation()));
                all = all.andThen((reply, error) -> end.accept(reply == null ? null : reply.answer(), error));
            }
        } catch (RuntimeException error) {
            all.accept(null, error);
            throw error;
        }
        return all;
    }

    private void start(Route route, Fields fields, Caller caller, BiConsumer<Reply, Throwable> onEnd) {
        enter();
        try {
            outcomes.start(route, fields, caller, onEnd);
        } catch (RuntimeException error) {
            running.decrementAndGet();
            throw error;
        }
    }

    private static <T> void complete(
            CompletableFuture<T> future, Reply reply, Throwable error, Function<Reply, T> result) {
        if (error != null) {
            future.completeExceptionally(error);
            return;
        }
        try {
            future.complete(result.apply(reply));
        } catch (RuntimeException refused) {
            future.completeExceptionally(refused);
        }
    }

    private void enter() {
        running.incrementAndGet();
        if (cluster.isClosed) {
            running.decrementAndGet();
            throw new Unavailable("the client is closed", "");
        }
    }
}
