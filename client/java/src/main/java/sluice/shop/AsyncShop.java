package sluice.shop;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import sluice.client.Client;
import sluice.client.Item;

/**
 * The calls of a {@link Shop}, without blocking. A future completes on a small pool of threads, so give slow
 * callbacks your own executor. Cancelling it stops the retries, and undoes nothing.
 */
public final class AsyncShop {
    private final Client client;

    AsyncShop(Client client) {
        this.client = client;
    }

    public CompletableFuture<Offer> offer(String product) {
        return offer(product, options -> {});
    }

    public CompletableFuture<Offer> offer(String product, Consumer<ShopOptions.Read> options) {
        return ShopRequest.offer(product, options).sendAsync(client);
    }

    public CompletableFuture<HoldResult> hold(String cart, String user, List<Item> items) {
        return hold(cart, user, items, options -> {});
    }

    public CompletableFuture<HoldResult> hold(
            String cart, String user, List<Item> items, Consumer<ShopOptions.Hold> options) {
        return ShopRequest.hold(cart, user, items, options).sendAsync(client);
    }

    public CompletableFuture<ReleaseResult> release(String cart, String user) {
        return release(cart, user, options -> {});
    }

    public CompletableFuture<ReleaseResult> release(
            String cart, String user, Consumer<ShopOptions.Release> options) {
        return ShopRequest.release(cart, user, options).sendAsync(client);
    }

    public CompletableFuture<PayingResult> paying(String reference) {
        return paying(reference, options -> {});
    }

    public CompletableFuture<PayingResult> paying(String reference, Consumer<ShopOptions.Paying> options) {
        return ShopRequest.paying(reference, options).sendAsync(client);
    }

    public CompletableFuture<SettleResult> settle(String reference, String payment) {
        return settle(reference, payment, options -> {});
    }

    public CompletableFuture<SettleResult> settle(
            String reference, String payment, Consumer<ShopOptions.Settle> options) {
        return ShopRequest.settle(reference, payment, options).sendAsync(client);
    }

    public CompletableFuture<CartState> show(String cart) {
        return show(cart, options -> {});
    }

    public CompletableFuture<CartState> show(String cart, Consumer<ShopOptions.Read> options) {
        return ShopRequest.show(cart, options).sendAsync(client);
    }

    public CompletableFuture<TakeBackResult> takeBack(String reference) {
        return takeBack(reference, options -> {});
    }

    public CompletableFuture<TakeBackResult> takeBack(
            String reference, Consumer<ShopOptions.TakeBack> options) {
        return ShopRequest.takeBack(reference, options).sendAsync(client);
    }
}
