package sluice.client;

import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Unavailable;

/**
 * The client of a cluster. Share one among all threads; it connects at the first call.
 *
 * <p>A refusal is an {@link Answer}, so always check {@link Answer#ok}. An interrupt ends a blocking
 * call with a {@link SluiceException}, and stays set. Numbers in answers and events are unsigned, so
 * print those of 2^63 or more with {@link Long#toUnsignedString(long)}.
 *
 * <p>A call whose name ends with {@code Async} does not block. Its future completes on a small pool of
 * threads, so give slow callbacks your own executor. Cancelling the future stops the call. If the
 * client has made the id of a reserve or a basket, it then cancels the hold.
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

    /** Like {@link #holdCart(String, String, List, Consumer)}, without options. */
    public Answer holdCart(String cart, String user, List<Item> items) {
        return holdCart(cart, user, items, options -> {});
    }

    /**
     * Makes the hold of a cart equal to these items, and gives it to this user.
     *
     * <p>Repeat it as often as you like: the hold may be new, changed, expired or from another tab. Confirm
     * the id and the version of the answer. A refusal leaves an earlier hold as it was. {@code CONFIRMED}
     * means that the cart is sold, and is {@code ok} if it had these items. {@code CHANGED} means that a
     * newer call has arrived first.
     *
     * @param cart names the cart in all its requests, and no other cart ever
     * @param items without any, the hold is cancelled
     */
    public Answer holdCart(String cart, String user, List<Item> items, Consumer<CartOptions> options) {
        var chosen = new CartOptions();
        chosen.terms.timeoutMs = cluster.options.timeoutMs;
        options.accept(chosen);
        var answer = goals.holdCart(Cart.of(cart, user, items, chosen.last), chosen);
        cluster.options.observers.forEach(observer -> observer.endCart(answer));
        return answer;
    }

    /** Like {@link #confirmCart(String, String, List, Consumer)}, without options. */
    public Answer confirmCart(String cart, String user, List<Item> items) {
        return confirmCart(cart, user, items, options -> {});
    }

    /**
     * Sells the hold of a cart, if it has this user and exactly these items. Otherwise the answer is
     * {@code CHANGED}, or {@code UNKNOWN_RESERVATION} if the hold is long gone.
     */
    public Answer confirmCart(
            String cart, String user, List<Item> items, Consumer<ConfirmCartOptions> options) {
        var chosen = new ConfirmCartOptions();
        options.accept(chosen);
        return Cart.of(cart, user, items, chosen.last).send(this, Routes.CONFIRM_CART, chosen.terms);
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
     * begun, at most as long as a call can take.
     */
    @Override
    public void close() {
        cluster.isClosed = true;
        long deadline = Clock.nowMs() + cluster.options.timeoutMs + cluster.options.resolveTimeoutMs;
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
            end = observe(route, fields);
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
        BiConsumer<Reply, Throwable> end;
        try {
            end = observe(route, fields);
        } catch (SluiceException error) {
            return CompletableFuture.failedFuture(error);
        }
        CompletableFuture<Reply> call;
        try {
            call = start(route, fields, caller);
        } catch (SluiceException error) {
            end.accept(null, error);
            return CompletableFuture.failedFuture(error);
        } catch (RuntimeException error) {
            end.accept(null, error);
            throw error;
        }
        var future = new CompletableFuture<T>();
        // This also covers `orTimeout`.
        future.whenComplete((value, error) -> {
            if (!call.isDone()) {
                caller.stop();
            }
        });
        boolean hasOwnHold = hasNewId(route, fields);
        call.whenComplete((reply, failure) -> {
            var error = Outcomes.causeOf(failure);
            end.accept(reply, error);
            if (!future.isDone()) {
                var lane = cluster.laneOf(route);
                lane.startWaking();
                Threads.CALLBACKS.execute(() -> {
                    lane.endWaking();
                    if (!complete(future, reply, error, result) && hasOwnHold) {
                        abandon(reply, error);
                    }
                });
            } else if (hasOwnHold) {
                abandon(reply, error);
            }
            running.decrementAndGet();
        });
        return future;
    }

    private static boolean hasNewId(Route route, Fields fields) {
        return route.kind() == Route.Kind.TAKE && route.takesId() && !fields.values.containsKey("id")
            && Ids.ofTicket(fields.values.get("ticket")).isEmpty();
    }

    /** Tells the observers of a call. Returns what tells them of its end. */
    private BiConsumer<Reply, Throwable> observe(Route route, Fields fields) {
        BiConsumer<Reply, Throwable> all = UNOBSERVED;
        try {
            for (var observer : cluster.options.observers) {
                var end = begin(observer, route, fields);
                all = all.andThen((reply, error) -> end.accept(reply == null ? null : reply.answer(), error));
            }
        } catch (RuntimeException error) {
            all.accept(null, error);
            throw error;
        }
        return all;
    }

    private static BiConsumer<Answer, Throwable> begin(CallObserver observer, Route route, Fields fields) {
        var end = observer.begin(new CallObserver.Call(route.operation(), hasNewId(route, fields)));
        if (route == Routes.HOLD_CART) {
            Object firstId = fields.values.getOrDefault("last", fields.values.get("cart") + "#1");
            return end.andThen(observer.beginCart((String) firstId));
        }
        if (route != Routes.CHANGE && route != Routes.MOVE_HOLD) {
            return end;
        }
        var version = route == Routes.MOVE_HOLD ? OptionalLong.empty()
            : OptionalLong.of(Long.parseLong(fields.values.get("version").toString()));
        return end.andThen(observer.beginChange((String) fields.values.get("id"), version));
    }

    private CompletableFuture<Reply> start(Route route, Fields fields, Caller caller) {
        enter();
        try {
            return outcomes.start(route, fields, caller);
        } catch (RuntimeException error) {
            running.decrementAndGet();
            throw error;
        }
    }

    /** Returns false if the shop has given up the future. */
    private static <T> boolean complete(
            CompletableFuture<T> future, Reply reply, Throwable error, Function<Reply, T> result) {
        try {
            return error == null ? future.complete(result.apply(reply)) : future.completeExceptionally(error);
        } catch (RuntimeException refused) {
            return future.completeExceptionally(refused);
        }
    }

    /** Cancels a hold whose id nobody learns, even in a closed client. If this fails, the hold expires. */
    private void abandon(Reply reply, Throwable error) {
        String id = error instanceof OutcomeUnknown unknown ? unknown.id()
            : reply != null && reply.answer().ok() ? reply.answer().id() : null;
        if (id != null) {
            running.incrementAndGet();
            CompletableFuture.completedFuture(new Fields().put("id", id))
                .thenCompose(fields -> outcomes.start(Routes.CANCEL, fields, Caller.inBackground()))
                .whenComplete((cancelled, failure) -> running.decrementAndGet());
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
