package sluice.shop;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import sluice.client.Client;
import sluice.client.Item;
import sluice.client.SluiceShopCall;
import sluice.client.SluiceShopCall.Operation;

/** A call that is ready to leave, and what reads its result. */
record ShopRequest<R>(SluiceShopCall call, Function<Document, R> reader) {
    static ShopRequest<Offer> offer(String product, Consumer<ShopOptions.Read> options) {
        var call = new SluiceShopCall(Operation.OFFER).put("product", product);
        options.accept(new ShopOptions.Read(call));
        return new ShopRequest<>(call, Results::offer);
    }

    static ShopRequest<HoldResult> hold(
            String cart, String user, List<Item> items, Consumer<ShopOptions.Hold> options) {
        if (!hasUnits(items)) {
            throw new IllegalArgumentException("a hold needs an item: call release to empty a cart");
        }
        var call = SluiceShopCall.hold(cart, user, items);
        options.accept(new ShopOptions.Hold(call, items));
        return new ShopRequest<>(call, Results::hold);
    }

    static ShopRequest<ReleaseResult> release(
            String cart, String user, Consumer<ShopOptions.Release> options) {
        var call = SluiceShopCall.hold(cart, user, List.of());
        options.accept(new ShopOptions.Release(call));
        return new ShopRequest<>(call, Results::release);
    }

    static ShopRequest<PayingResult> paying(String reference, Consumer<ShopOptions.Paying> options) {
        var call = SluiceShopCall.paying(reference);
        options.accept(new ShopOptions.Paying(call));
        return new ShopRequest<>(call, Results::paying);
    }

    static ShopRequest<SettleResult> settle(
            String reference, String payment, Consumer<ShopOptions.Settle> options) {
        var call = SluiceShopCall.settle(reference, payment);
        options.accept(new ShopOptions.Settle(call));
        return new ShopRequest<>(call, Results::settle);
    }

    static ShopRequest<CartState> show(String cart, Consumer<ShopOptions.Read> options) {
        var call = new SluiceShopCall(Operation.SHOW).put("cart", cart);
        options.accept(new ShopOptions.Read(call));
        return new ShopRequest<>(call, Results::show);
    }

    static ShopRequest<TakeBackResult> takeBack(String reference, Consumer<ShopOptions.TakeBack> options) {
        var call = new SluiceShopCall(Operation.RETURN).put("reference", reference);
        options.accept(new ShopOptions.TakeBack(call.put("id", "return:" + reference)));
        return new ShopRequest<>(call, Results::takeBack);
    }

    R send(Client client) {
        return call.send(client, this::read);
    }

    CompletableFuture<R> sendAsync(Client client) {
        return call.sendAsync(client, this::read);
    }

    private R read(Map<String, Object> fields, String product) {
        return reader.apply(new Document(fields, product));
    }

    private static boolean hasUnits(List<Item> items) {
        for (var item : items) {
            if (item.quantity() != 0) {
                return true;
            }
        }
        return false;
    }
}
