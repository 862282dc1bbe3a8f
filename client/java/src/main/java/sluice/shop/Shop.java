package sluice.shop;

import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import sluice.client.Client;
import sluice.client.ClientOptions;
import sluice.client.ConsumeOptions;
import sluice.client.Item;

/**
 * The calls that a shop needs to sell. Share one among all threads; it connects at the first call.
 *
 * <p>A refusal is a result. A call without an answer throws a {@link sluice.client.SluiceException}, and
 * you can safely make it again.
 */
public final class Shop implements AutoCloseable {
    private final Client client;
    private final boolean ownsClient;

    /** Takes the URLs of the HTTP ports, with commas between them. */
    public Shop(String nodes) {
        this(nodes, options -> {});
    }

    /** Takes options too, such as {@code options -> options.token(token)}. */
    public Shop(String nodes, Consumer<ClientOptions> options) {
        client = new Client(nodes, options);
        ownsClient = true;
    }

    /** Shares the connections of a client, and never closes it. */
    public Shop(Client client) {
        this.client = Objects.requireNonNull(client, "client");
        ownsClient = false;
    }

    /** Says whether a buyer can hold this product now, and takes nothing. */
    public Offer offer(String product) {
        return offer(product, options -> {});
    }

    /** Like {@link #offer(String)}, with options. */
    public Offer offer(String product, Consumer<ShopOptions.Read> options) {
        return ShopRequest.offer(product, options).send(client);
    }

    /**
     * Holds exactly these items. A double click gets the same reference, and a refusal changes nothing.
     *
     * @param cart names one purchase, so take a new name after each
     */
    public HoldResult hold(String cart, String user, List<Item> items) {
        return hold(cart, user, items, options -> {});
    }

    /** Like {@link #hold(String, String, List)}, with options. */
    public HoldResult hold(String cart, String user, List<Item> items, Consumer<ShopOptions.Hold> options) {
        return ShopRequest.hold(cart, user, items, options).send(client);
    }

    /** Frees the units of a cart. A payment that has begun can still buy them while they are free. */
    public ReleaseResult release(String cart, String user) {
        return release(cart, user, options -> {});
    }

    /** Like {@link #release(String, String)}, with options. */
    public ReleaseResult release(String cart, String user, Consumer<ShopOptions.Release> options) {
        return ShopRequest.release(cart, user, options).send(client);
    }

    /** Keeps the units while a payment is under way, for as long as the drop's file says. */
    public PayingResult paying(String reference) {
        return paying(reference, options -> {});
    }

    /** Like {@link #paying(String)}, with options. */
    public PayingResult paying(String reference, Consumer<ShopOptions.Paying> options) {
        return ShopRequest.paying(reference, options).send(client);
    }

    /**
     * Decides whether a payment buys its goods. A sale and a refund are final, so a webhook can repeat it.
     *
     * @param reference take it from the provider's record of the payment, and never from the browser
     * @param payment the provider's id
     */
    public SettleResult settle(String reference, String payment) {
        return settle(reference, payment, options -> {});
    }

    /** Like {@link #settle(String, String)}, with options. */
    public SettleResult settle(String reference, String payment, Consumer<ShopOptions.Settle> options) {
        return ShopRequest.settle(reference, payment, options).send(client);
    }

    /** Reads a cart. */
    public CartState show(String cart) {
        return show(cart, options -> {});
    }

    /** Like {@link #show(String)}, with options. */
    public CartState show(String cart, Consumer<ShopOptions.Read> options) {
        return ShopRequest.show(cart, options).send(client);
    }

    /** Returns all units that this reference has bought and still has. It needs the role {@code returns}. */
    public TakeBackResult takeBack(String reference) {
        return takeBack(reference, options -> {});
    }

    /** Like {@link #takeBack(String)}, with options. */
    public TakeBackResult takeBack(String reference, Consumer<ShopOptions.TakeBack> options) {
        return ShopRequest.takeBack(reference, options).send(client);
    }

    /** Passes on each {@link ShopEvent} of an existing group, as {@link Client#consume} does. */
    public void consume(String group, ShopEvent.Handler handler) {
        consume(group, handler, options -> {});
    }

    /** Like {@link #consume(String, ShopEvent.Handler)}, with options. */
    public void consume(String group, ShopEvent.Handler handler, Consumer<ConsumeOptions> options) {
        client.consume(group, event -> {
            var forShop = ShopEvent.of(event);
            if (forShop.isPresent()) {
                handler.handle(forShop.get());
            }
        }, given -> options.accept(given.passRestores()));
    }

    /** Returns the same calls with futures. */
    public AsyncShop async() {
        return new AsyncShop(client);
    }

    /** Does what {@link Client#close} does, unless you have passed the client. */
    @Override
    public void close() {
        if (ownsClient) {
            client.close();
        }
    }
}
