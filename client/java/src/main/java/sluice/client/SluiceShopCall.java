package sluice.client;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import sluice.client.SluiceException.Rejected;

/**
 * Lets the package {@code sluice.shop} send a call. It is no part of the API, and can change.
 *
 * <p>That package is separate because a shop that imports {@code sluice.client.*} may have its own
 * {@code Shop} or {@code Refund}.
 *
 * @hidden
 */
public final class SluiceShopCall {
    /** The routes of the calls that travel in no frame. */
    public enum Operation {
        OFFER(Routes.SHOW_AVAILABLE),
        SHOW(Routes.SHOW_CART),
        RETURN(Routes.RETURN_PURCHASE);

        final Route route;

        Operation(Route route) {
            this.route = route;
        }
    }

    /** Makes a result from the document of a reply, and from the only product of its hold or null. */
    public interface Reader<R> extends BiFunction<Map<String, Object>, String, R> {}

    private final Route route;
    private final Fields fields = new Fields();

    public SluiceShopCall(Operation operation) {
        this(operation.route);
    }

    private SluiceShopCall(Route route) {
        this.route = route;
    }

    public static SluiceShopCall hold(String cart, String user, List<Item> items) {
        var call = new SluiceShopCall(ShopCall.HOLD);
        call.fields.shopCall = ShopCall.hold(cart, user, items, call.fields);
        return call;
    }

    public static SluiceShopCall paying(String reference) {
        var call = new SluiceShopCall(ShopCall.PAYING);
        call.fields.shopCall = ShopCall.paying(reference, call.fields);
        return call;
    }

    public static SluiceShopCall settle(String reference, String payment) {
        var call = new SluiceShopCall(ShopCall.SETTLE);
        call.fields.shopCall = ShopCall.settle(reference, payment, call.fields);
        return call;
    }

    public SluiceShopCall put(String name, String text) {
        fields.put(name, text);
        return this;
    }

    public SluiceShopCall put(String name, long number) {
        fields.put(name, number);
        return this;
    }

    public SluiceShopCall put(String name, boolean flag) {
        fields.put(name, flag);
        return this;
    }

    public SluiceShopCall items(List<Item> items) {
        fields.put("items", items);
        return this;
    }

    public void deals(Collection<String> products) {
        fields.values.put("deals", List.copyOf(products));
    }

    public void keys(List<String> keys) {
        fields.putAll("keys", keys);
    }

    public void timeout(Duration time) {
        fields.timeoutMs = ClientOptions.toMs("timeout", time);
    }

    /** If the reader has no result for a reply, it returns null, and the call throws {@link Rejected}. */
    public <R> R send(Client client, Reader<R> reader) {
        return read(client.call(route, fields), reader);
    }

    public <R> CompletableFuture<R> sendAsync(Client client, Reader<R> reader) {
        return client.callAsync(route, fields, reply -> read(reply, reader));
    }

    private static <R> R read(Reply reply, Reader<R> reader) {
        R result = reader.apply(reply.document(), reply.product());
        if (result == null) {
            throw new Rejected(reply.answer());
        }
        return result;
    }
}
