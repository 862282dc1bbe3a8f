// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The calls of a {@link Client}. They throw a {@link SluiceException} if they have no answer. A call
 * that returns a record or a list throws {@link SluiceException.Rejected} if it is refused.
 */
public abstract class Calls {
    Calls() {}

    abstract Reply call(Route route, Fields fields);

    abstract <T> CompletableFuture<T> callAsync(Route route, Fields fields, Function<Reply, T> result);

    /**
     * Read an order with all its items. Empty if it does not exist.
     * @param id The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
     */
    public Optional<Order> showOrder(String id) {
        return showOrder(id, options -> {});
    }

    /** Read an order with all its items. Empty if it does not exist. */
    public Optional<Order> showOrder(String id,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("id", id);
        return call(Routes.SHOW_ORDER, fields).recordIfAny(Order::new);
    }

    /**
     * Read an order with all its items. Empty if it does not exist.
     * @param id The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
     */
    public CompletableFuture<Optional<Order>> showOrderAsync(String id) {
        return showOrderAsync(id, options -> {});
    }

    /** Read an order with all its items. Empty if it does not exist. */
    public CompletableFuture<Optional<Order>> showOrderAsync(String id,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("id", id);
        return callAsync(Routes.SHOW_ORDER, fields, reply -> reply.recordIfAny(Order::new));
    }

    /**
     * Read the first item of an order, or the outcome of a return or a stock change.
     * @param id The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
     */
    public Answer showReservation(String id) {
        return showReservation(id, options -> {});
    }

    /** Read the first item of an order, or the outcome of a return or a stock change. */
    public Answer showReservation(String id,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("id", id);
        return call(Routes.SHOW_RESERVATION, fields).answer();
    }

    /**
     * Read the first item of an order, or the outcome of a return or a stock change.
     * @param id The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
     */
    public CompletableFuture<Answer> showReservationAsync(String id) {
        return showReservationAsync(id, options -> {});
    }

    /** Read the first item of an order, or the outcome of a return or a stock change. */
    public CompletableFuture<Answer> showReservationAsync(String id,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("id", id);
        return callAsync(Routes.SHOW_RESERVATION, fields, reply -> reply.answer());
    }

    /**
     * For staff: move the deadline of a hold to a later time.
     * @param id The id of the order, such as {@code cart-7#1}.
     * @param deadlineMs When the hold expires at the earliest.
     */
    public Answer extend(String id, long deadlineMs) {
        return extend(id, deadlineMs, options -> {});
    }

    /** For staff: move the deadline of a hold to a later time. */
    public Answer extend(String id, long deadlineMs,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("id", id).put("deadline_ms", deadlineMs);
        return call(Routes.EXTEND, fields).answer();
    }

    /**
     * For staff: move the deadline of a hold to a later time.
     * @param id The id of the order, such as {@code cart-7#1}.
     * @param deadlineMs When the hold expires at the earliest.
     */
    public CompletableFuture<Answer> extendAsync(String id, long deadlineMs) {
        return extendAsync(id, deadlineMs, options -> {});
    }

    /** For staff: move the deadline of a hold to a later time. */
    public CompletableFuture<Answer> extendAsync(String id, long deadlineMs,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("id", id).put("deadline_ms", deadlineMs);
        return callAsync(Routes.EXTEND, fields, reply -> reply.answer());
    }

    /**
     * For staff: end a hold, so that no payment can buy it.
     * @param id The id of the order, such as {@code cart-7#1}.
     */
    public Answer cancel(String id) {
        return cancel(id, options -> {});
    }

    /** For staff: end a hold, so that no payment can buy it. */
    public Answer cancel(String id,
            Consumer<CancelOptions> options) {
        var fields = CancelOptions.of(options)
            .put("id", id);
        return call(Routes.CANCEL, fields).answer();
    }

    /**
     * For staff: end a hold, so that no payment can buy it.
     * @param id The id of the order, such as {@code cart-7#1}.
     */
    public CompletableFuture<Answer> cancelAsync(String id) {
        return cancelAsync(id, options -> {});
    }

    /** For staff: end a hold, so that no payment can buy it. */
    public CompletableFuture<Answer> cancelAsync(String id,
            Consumer<CancelOptions> options) {
        var fields = CancelOptions.of(options)
            .put("id", id);
        return callAsync(Routes.CANCEL, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#cancel}. */
    public static final class CancelOptions {
        private final Fields fields = new Fields();

        CancelOptions() {}

        /** A code that your application defines. */
        public CancelOptions reason(long reason) {
            fields.put("reason", reason);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public CancelOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public CancelOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<CancelOptions> options) {
            var chosen = new CancelOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * For staff: take back sold units by the id of their order.
     * @param order The id of the sold order.
     */
    public Answer returnUnits(String order) {
        return returnUnits(order, options -> {});
    }

    /** For staff: take back sold units by the id of their order. */
    public Answer returnUnits(String order,
            Consumer<ReturnUnitsOptions> options) {
        var fields = ReturnUnitsOptions.of(options)
            .put("order", order);
        return call(Routes.RETURN_UNITS, fields).answer();
    }

    /**
     * For staff: take back sold units by the id of their order.
     * @param order The id of the sold order.
     */
    public CompletableFuture<Answer> returnUnitsAsync(String order) {
        return returnUnitsAsync(order, options -> {});
    }

    /** For staff: take back sold units by the id of their order. */
    public CompletableFuture<Answer> returnUnitsAsync(String order,
            Consumer<ReturnUnitsOptions> options) {
        var fields = ReturnUnitsOptions.of(options)
            .put("order", order);
        return callAsync(Routes.RETURN_UNITS, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#returnUnits}. */
    public static final class ReturnUnitsOptions {
        private final Fields fields = new Fields();

        ReturnUnitsOptions() {}

        /** Your own id. Default: a new one. */
        public ReturnUnitsOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** What comes back. Default: all units that are left. */
        public ReturnUnitsOptions items(List<Item> items) {
            fields.put("items", items);
            return this;
        }

        /** The buyer. A return after the return period needs this, and {@code items}. */
        public ReturnUnitsOptions user(String user) {
            fields.put("user", user);
            return this;
        }

        /** Whether the units leave the stock, instead of being sold again. */
        public ReturnUnitsOptions writeOff(boolean writeOff) {
            fields.put("write_off", writeOff);
            return this;
        }

        /** Whether the units still count towards the limits of the buyer. */
        public ReturnUnitsOptions keepLimit(boolean keepLimit) {
            fields.put("keep_limit", keepLimit);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ReturnUnitsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ReturnUnitsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ReturnUnitsOptions> options) {
            var chosen = new ReturnUnitsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Take sold units back, and sell others to their buyer in the same step.
     * @param order The id of the sold order.
     * @param newItems What the buyer gets instead.
     */
    public Answer exchange(String order, List<Item> newItems) {
        return exchange(order, newItems, options -> {});
    }

    /** Take sold units back, and sell others to their buyer in the same step. */
    public Answer exchange(String order, List<Item> newItems,
            Consumer<ExchangeOptions> options) {
        var fields = ExchangeOptions.of(options)
            .put("order", order).put("new_items", newItems);
        return call(Routes.EXCHANGE, fields).answer();
    }

    /**
     * Take sold units back, and sell others to their buyer in the same step.
     * @param order The id of the sold order.
     * @param newItems What the buyer gets instead.
     */
    public CompletableFuture<Answer> exchangeAsync(String order, List<Item> newItems) {
        return exchangeAsync(order, newItems, options -> {});
    }

    /** Take sold units back, and sell others to their buyer in the same step. */
    public CompletableFuture<Answer> exchangeAsync(String order, List<Item> newItems,
            Consumer<ExchangeOptions> options) {
        var fields = ExchangeOptions.of(options)
            .put("order", order).put("new_items", newItems);
        return callAsync(Routes.EXCHANGE, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#exchange}. */
    public static final class ExchangeOptions {
        private final Fields fields = new Fields();

        ExchangeOptions() {}

        /** Your own id. Default: a new one. */
        public ExchangeOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** What comes back. Default: all units that are left. */
        public ExchangeOptions items(List<Item> items) {
            fields.put("items", items);
            return this;
        }

        /** The buyer. The exchange fails if the order belongs to somebody else. */
        public ExchangeOptions user(String user) {
            fields.put("user", user);
            return this;
        }

        /** Whether the old units leave the stock, instead of being sold again. */
        public ExchangeOptions writeOff(boolean writeOff) {
            fields.put("write_off", writeOff);
            return this;
        }

        /** Whether the new items may be of a drop that has closed. */
        public ExchangeOptions afterClosing(boolean afterClosing) {
            fields.put("after_closing", afterClosing);
            return this;
        }

        /**
         * Why staff pass the waiting room, the times, the quota and the limits, in up to 200 bytes.
         */
        public ExchangeOptions staffReason(String staffReason) {
            fields.put("staff_reason", staffReason);
            return this;
        }

        /** Hashes of a card or an address, with one of each kind. */
        public ExchangeOptions keys(List<String> keys) {
            fields.putAll("keys", keys);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ExchangeOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ExchangeOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ExchangeOptions> options) {
            var chosen = new ExchangeOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Sell units past the waiting room, the times, the quota and the limits.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param items What the customer gets.
     * @param staffReason Why staff pass the waiting room, the times, the quota and the limits, in
     * up to 200 bytes.
     */
    public Answer staffOrder(String user, List<Item> items, String staffReason) {
        return staffOrder(user, items, staffReason, options -> {});
    }

    /** Sell units past the waiting room, the times, the quota and the limits. */
    public Answer staffOrder(String user, List<Item> items, String staffReason,
            Consumer<StaffOrderOptions> options) {
        var fields = StaffOrderOptions.of(options)
            .put("user", user).put("items", items).put("staff_reason", staffReason);
        return call(Routes.STAFF_ORDER, fields).answer();
    }

    /**
     * Sell units past the waiting room, the times, the quota and the limits.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param items What the customer gets.
     * @param staffReason Why staff pass the waiting room, the times, the quota and the limits, in
     * up to 200 bytes.
     */
    public CompletableFuture<Answer> staffOrderAsync(
            String user, List<Item> items, String staffReason) {
        return staffOrderAsync(user, items, staffReason, options -> {});
    }

    /** Sell units past the waiting room, the times, the quota and the limits. */
    public CompletableFuture<Answer> staffOrderAsync(
            String user, List<Item> items, String staffReason,
            Consumer<StaffOrderOptions> options) {
        var fields = StaffOrderOptions.of(options)
            .put("user", user).put("items", items).put("staff_reason", staffReason);
        return callAsync(Routes.STAFF_ORDER, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#staffOrder}. */
    public static final class StaffOrderOptions {
        private final Fields fields = new Fields();

        StaffOrderOptions() {}

        /** Your own id. Default: a new one. */
        public StaffOrderOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public StaffOrderOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public StaffOrderOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<StaffOrderOptions> options) {
            var chosen = new StaffOrderOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Give sold units to another user.
     * @param order The id of the sold order.
     * @param to The new owner.
     */
    public Answer transfer(String order, String to) {
        return transfer(order, to, options -> {});
    }

    /** Give sold units to another user. */
    public Answer transfer(String order, String to,
            Consumer<TransferOptions> options) {
        var fields = TransferOptions.of(options)
            .put("order", order).put("to", to);
        return call(Routes.TRANSFER, fields).answer();
    }

    /**
     * Give sold units to another user.
     * @param order The id of the sold order.
     * @param to The new owner.
     */
    public CompletableFuture<Answer> transferAsync(String order, String to) {
        return transferAsync(order, to, options -> {});
    }

    /** Give sold units to another user. */
    public CompletableFuture<Answer> transferAsync(String order, String to,
            Consumer<TransferOptions> options) {
        var fields = TransferOptions.of(options)
            .put("order", order).put("to", to);
        return callAsync(Routes.TRANSFER, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#transfer}. */
    public static final class TransferOptions {
        private final Fields fields = new Fields();

        TransferOptions() {}

        /** Your own id. Default: a new one. */
        public TransferOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** What the new owner gets. Default: all units that are left. */
        public TransferOptions items(List<Item> items) {
            fields.put("items", items);
            return this;
        }

        /** The giver. The transfer fails if the order belongs to somebody else. */
        public TransferOptions user(String user) {
            fields.put("user", user);
            return this;
        }

        /** Whether the units still count towards the limits of the giver. Default: true. */
        public TransferOptions keepLimit(boolean keepLimit) {
            fields.put("keep_limit", keepLimit);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public TransferOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public TransferOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<TransferOptions> options) {
            var chosen = new TransferOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * List the ordered items of a user.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Listing<Reservation> listUserReservations(String user) {
        return listUserReservations(user, options -> {});
    }

    /** List the ordered items of a user. */
    public Listing<Reservation> listUserReservations(String user,
            Consumer<ListUserReservationsOptions> options) {
        var fields = ListUserReservationsOptions.of(options)
            .put("user", user);
        return new Listing<>(this, Routes.LIST_USER_RESERVATIONS, fields,
            "reservations", "cursor", Reservation::new);
    }

    /** The options of {@link Calls#listUserReservations}. */
    public static final class ListUserReservationsOptions {
        private final Fields fields = new Fields();

        ListUserReservationsOptions() {}

        /** The number of the product, or its name of up to 128 bytes, such as a SKU. */
        public ListUserReservationsOptions product(String product) {
            fields.put("product", product);
            return this;
        }

        /**
         * Only the items in this state. {@code reserved} is the same as {@code held}, and {@code
         * confirmed} means sold.
         */
        public ListUserReservationsOptions state(String state) {
            fields.put("state", state);
            return this;
        }

        /** Only the products that share a limit for each user with this one. */
        public ListUserReservationsOptions limitOf(String limitOf) {
            fields.put("limit_of", limitOf);
            return this;
        }

        /** How many entries one request fetches. */
        public ListUserReservationsOptions pageSize(long pageSize) {
            fields.put("limit", pageSize);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ListUserReservationsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ListUserReservationsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ListUserReservationsOptions> options) {
            var chosen = new ListUserReservationsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Say whether a user can buy a product now, and take nothing.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Answer explainPurchase(String user, String product) {
        return explainPurchase(user, product, options -> {});
    }

    /** Say whether a user can buy a product now, and take nothing. */
    public Answer explainPurchase(String user, String product,
            Consumer<ExplainPurchaseOptions> options) {
        var fields = ExplainPurchaseOptions.of(options)
            .put("user", user).put("product", product);
        return call(Routes.EXPLAIN_PURCHASE, fields).answer();
    }

    /**
     * Say whether a user can buy a product now, and take nothing.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Answer> explainPurchaseAsync(String user, String product) {
        return explainPurchaseAsync(user, product, options -> {});
    }

    /** Say whether a user can buy a product now, and take nothing. */
    public CompletableFuture<Answer> explainPurchaseAsync(String user, String product,
            Consumer<ExplainPurchaseOptions> options) {
        var fields = ExplainPurchaseOptions.of(options)
            .put("user", user).put("product", product);
        return callAsync(Routes.EXPLAIN_PURCHASE, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#explainPurchase}. */
    public static final class ExplainPurchaseOptions {
        private final Fields fields = new Fields();

        ExplainPurchaseOptions() {}

        /** A number of units. */
        public ExplainPurchaseOptions quantity(long quantity) {
            fields.put("quantity", quantity);
            return this;
        }

        /** The tier of the user. 0 = none. */
        public ExplainPurchaseOptions tier(long tier) {
            fields.put("tier", tier);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ExplainPurchaseOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ExplainPurchaseOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ExplainPurchaseOptions> options) {
            var chosen = new ExplainPurchaseOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /** List products. */
    public Listing<Product> listProducts() {
        return listProducts(options -> {});
    }

    /** List products. */
    public Listing<Product> listProducts(
            Consumer<ListProductsOptions> options) {
        var fields = ListProductsOptions.of(options);
        return new Listing<>(this, Routes.LIST_PRODUCTS, fields,
            "products", "from", Product::new);
    }

    /** The options of {@link Calls#listProducts}. */
    public static final class ListProductsOptions {
        private final Fields fields = new Fields();

        ListProductsOptions() {}

        /** How many entries one request fetches. */
        public ListProductsOptions pageSize(long pageSize) {
            fields.put("limit", pageSize);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ListProductsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ListProductsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ListProductsOptions> options) {
            var chosen = new ListProductsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Read a product. Empty if it does not exist.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Optional<Product> showProduct(String product) {
        return showProduct(product, options -> {});
    }

    /** Read a product. Empty if it does not exist. */
    public Optional<Product> showProduct(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return call(Routes.SHOW_PRODUCT, fields).recordIfAny(Product::new);
    }

    /**
     * Read a product. Empty if it does not exist.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Optional<Product>> showProductAsync(String product) {
        return showProductAsync(product, options -> {});
    }

    /** Read a product. Empty if it does not exist. */
    public CompletableFuture<Optional<Product>> showProductAsync(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return callAsync(Routes.SHOW_PRODUCT, fields, reply -> reply.recordIfAny(Product::new));
    }

    /**
     * Create a product, or change its terms.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param stock The units of a new product.
     */
    public Answer putProduct(String product, long stock) {
        return putProduct(product, stock, options -> {});
    }

    /** Create a product, or change its terms. */
    public Answer putProduct(String product, long stock,
            Consumer<PutProductOptions> options) {
        var fields = PutProductOptions.of(options)
            .put("product", product).put("stock", stock);
        return call(Routes.PUT_PRODUCT, fields).answer();
    }

    /**
     * Create a product, or change its terms.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param stock The units of a new product.
     */
    public CompletableFuture<Answer> putProductAsync(String product, long stock) {
        return putProductAsync(product, stock, options -> {});
    }

    /** Create a product, or change its terms. */
    public CompletableFuture<Answer> putProductAsync(String product, long stock,
            Consumer<PutProductOptions> options) {
        var fields = PutProductOptions.of(options)
            .put("product", product).put("stock", stock);
        return callAsync(Routes.PUT_PRODUCT, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#putProduct}. */
    public static final class PutProductOptions {
        private final Fields fields = new Fields();

        PutProductOptions() {}

        /** The most units for one user. 0 = no limit. */
        public PutProductOptions perUserLimit(long perUserLimit) {
            fields.put("per_user_limit", perUserLimit);
            return this;
        }

        /** How long a hold lasts. */
        public PutProductOptions holdMs(long holdMs) {
            fields.put("hold_ms", holdMs);
            return this;
        }

        /** When selling starts. */
        public PutProductOptions opensMs(long opensMs) {
            fields.put("opens_ms", opensMs);
            return this;
        }

        /** When selling ends. 0 = never. */
        public PutProductOptions closesMs(long closesMs) {
            fields.put("closes_ms", closesMs);
            return this;
        }

        /** Whether a new hold can be sold after it has expired. */
        public PutProductOptions lateConfirms(boolean lateConfirms) {
            fields.put("late_confirms", lateConfirms);
            return this;
        }

        /** The longest time from the start of a hold to its deadline. 0 = twice {@code hold_ms}. */
        public PutProductOptions holdAgeMsMax(long holdAgeMsMax) {
            fields.put("hold_age_ms_max", holdAgeMsMax);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public PutProductOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public PutProductOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<PutProductOptions> options) {
            var chosen = new PutProductOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Change the terms of a product.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Answer changeTerms(String product) {
        return changeTerms(product, options -> {});
    }

    /** Change the terms of a product. */
    public Answer changeTerms(String product,
            Consumer<ChangeTermsOptions> options) {
        var fields = ChangeTermsOptions.of(options)
            .put("product", product);
        return call(Routes.CHANGE_TERMS, fields).answer();
    }

    /**
     * Change the terms of a product.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Answer> changeTermsAsync(String product) {
        return changeTermsAsync(product, options -> {});
    }

    /** Change the terms of a product. */
    public CompletableFuture<Answer> changeTermsAsync(String product,
            Consumer<ChangeTermsOptions> options) {
        var fields = ChangeTermsOptions.of(options)
            .put("product", product);
        return callAsync(Routes.CHANGE_TERMS, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#changeTerms}. */
    public static final class ChangeTermsOptions {
        private final Fields fields = new Fields();

        ChangeTermsOptions() {}

        /** The most units for one user. 0 = no limit. */
        public ChangeTermsOptions perUserLimit(long perUserLimit) {
            fields.put("per_user_limit", perUserLimit);
            return this;
        }

        /** How long a hold lasts. */
        public ChangeTermsOptions holdMs(long holdMs) {
            fields.put("hold_ms", holdMs);
            return this;
        }

        /** When selling starts. */
        public ChangeTermsOptions opensMs(long opensMs) {
            fields.put("opens_ms", opensMs);
            return this;
        }

        /** When selling ends. 0 = never. */
        public ChangeTermsOptions closesMs(long closesMs) {
            fields.put("closes_ms", closesMs);
            return this;
        }

        /** Whether a new hold can be sold after it has expired. */
        public ChangeTermsOptions lateConfirms(boolean lateConfirms) {
            fields.put("late_confirms", lateConfirms);
            return this;
        }

        /** The longest time from the start of a hold to its deadline. 0 = twice {@code hold_ms}. */
        public ChangeTermsOptions holdAgeMsMax(long holdAgeMsMax) {
            fields.put("hold_age_ms_max", holdAgeMsMax);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ChangeTermsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ChangeTermsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ChangeTermsOptions> options) {
            var chosen = new ChangeTermsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Read the available units for display, at most 1 s old. Empty if it does not exist.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Optional<Availability> showAvailable(String product) {
        return showAvailable(product, options -> {});
    }

    /** Read the available units for display, at most 1 s old. Empty if it does not exist. */
    public Optional<Availability> showAvailable(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return call(Routes.SHOW_AVAILABLE, fields).recordIfAny(Availability::new);
    }

    /**
     * Read the available units for display, at most 1 s old. Empty if it does not exist.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Optional<Availability>> showAvailableAsync(String product) {
        return showAvailableAsync(product, options -> {});
    }

    /** Read the available units for display, at most 1 s old. Empty if it does not exist. */
    public CompletableFuture<Optional<Availability>> showAvailableAsync(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return callAsync(Routes.SHOW_AVAILABLE, fields, reply -> reply.recordIfAny(Availability::new));
    }

    /**
     * Add units.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param quantity A number of units.
     */
    public Answer restock(String product, long quantity) {
        return restock(product, quantity, options -> {});
    }

    /** Add units. */
    public Answer restock(String product, long quantity,
            Consumer<RestockOptions> options) {
        var fields = RestockOptions.of(options)
            .put("product", product).put("quantity", quantity);
        return call(Routes.RESTOCK, fields).answer();
    }

    /**
     * Add units.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param quantity A number of units.
     */
    public CompletableFuture<Answer> restockAsync(String product, long quantity) {
        return restockAsync(product, quantity, options -> {});
    }

    /** Add units. */
    public CompletableFuture<Answer> restockAsync(String product, long quantity,
            Consumer<RestockOptions> options) {
        var fields = RestockOptions.of(options)
            .put("product", product).put("quantity", quantity);
        return callAsync(Routes.RESTOCK, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#restock}. */
    public static final class RestockOptions {
        private final Fields fields = new Fields();

        RestockOptions() {}

        /** Your own id. Default: a new one. */
        public RestockOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public RestockOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public RestockOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<RestockOptions> options) {
            var chosen = new RestockOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Add the units of a delivery, unless the product has ever got them.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param delivery The id of the delivery, such as the number of its note.
     * @param quantity A number of units.
     */
    public Answer deliver(String product, String delivery, long quantity) {
        return deliver(product, delivery, quantity, options -> {});
    }

    /** Add the units of a delivery, unless the product has ever got them. */
    public Answer deliver(String product, String delivery, long quantity,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product).put("delivery", delivery).put("quantity", quantity);
        return call(Routes.DELIVER, fields).answer();
    }

    /**
     * Add the units of a delivery, unless the product has ever got them.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param delivery The id of the delivery, such as the number of its note.
     * @param quantity A number of units.
     */
    public CompletableFuture<Answer> deliverAsync(String product, String delivery, long quantity) {
        return deliverAsync(product, delivery, quantity, options -> {});
    }

    /** Add the units of a delivery, unless the product has ever got them. */
    public CompletableFuture<Answer> deliverAsync(String product, String delivery, long quantity,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product).put("delivery", delivery).put("quantity", quantity);
        return callAsync(Routes.DELIVER, fields, reply -> reply.answer());
    }

    /**
     * Remove free units.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param quantity A number of units.
     */
    public Answer writeOff(String product, long quantity) {
        return writeOff(product, quantity, options -> {});
    }

    /** Remove free units. */
    public Answer writeOff(String product, long quantity,
            Consumer<WriteOffOptions> options) {
        var fields = WriteOffOptions.of(options)
            .put("product", product).put("quantity", quantity);
        return call(Routes.WRITE_OFF, fields).answer();
    }

    /**
     * Remove free units.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param quantity A number of units.
     */
    public CompletableFuture<Answer> writeOffAsync(String product, long quantity) {
        return writeOffAsync(product, quantity, options -> {});
    }

    /** Remove free units. */
    public CompletableFuture<Answer> writeOffAsync(String product, long quantity,
            Consumer<WriteOffOptions> options) {
        var fields = WriteOffOptions.of(options)
            .put("product", product).put("quantity", quantity);
        return callAsync(Routes.WRITE_OFF, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#writeOff}. */
    public static final class WriteOffOptions {
        private final Fields fields = new Fields();

        WriteOffOptions() {}

        /** Your own id. Default: a new one. */
        public WriteOffOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public WriteOffOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public WriteOffOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<WriteOffOptions> options) {
            var chosen = new WriteOffOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Set the unsold units.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param units The counted units, including the held ones.
     */
    public Answer setCount(String product, long units) {
        return setCount(product, units, options -> {});
    }

    /** Set the unsold units. */
    public Answer setCount(String product, long units,
            Consumer<SetCountOptions> options) {
        var fields = SetCountOptions.of(options)
            .put("product", product).put("units", units);
        return call(Routes.SET_COUNT, fields).answer();
    }

    /**
     * Set the unsold units.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param units The counted units, including the held ones.
     */
    public CompletableFuture<Answer> setCountAsync(String product, long units) {
        return setCountAsync(product, units, options -> {});
    }

    /** Set the unsold units. */
    public CompletableFuture<Answer> setCountAsync(String product, long units,
            Consumer<SetCountOptions> options) {
        var fields = SetCountOptions.of(options)
            .put("product", product).put("units", units);
        return callAsync(Routes.SET_COUNT, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#setCount}. */
    public static final class SetCountOptions {
        private final Fields fields = new Fields();

        SetCountOptions() {}

        /** Your own id. Default: a new one. */
        public SetCountOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /**
         * When the units were counted, or 0 for now. Later sales are subtracted. A product with
         * sales needs it.
         */
        public SetCountOptions takenMs(long takenMs) {
            fields.put("taken_ms", takenMs);
            return this;
        }

        /** How many of the counted units were sold, but not shipped. They do not become free. */
        public SetCountOptions unshipped(long unshipped) {
            fields.put("unshipped", unshipped);
            return this;
        }

        /** The units that it may write off, if they are a large part of the stock. */
        public SetCountOptions acceptedLoss(long acceptedLoss) {
            fields.put("accepted_loss", acceptedLoss);
            return this;
        }

        /** The codes of the doubts that you accept, with commas between them. */
        public SetCountOptions accept(String accept) {
            fields.put("accept", accept);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public SetCountOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public SetCountOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<SetCountOptions> options) {
            var chosen = new SetCountOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Return what a count would do, and change nothing.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param units The counted units, including the held ones.
     */
    public Answer previewCount(String product, long units) {
        return previewCount(product, units, options -> {});
    }

    /** Return what a count would do, and change nothing. */
    public Answer previewCount(String product, long units,
            Consumer<PreviewCountOptions> options) {
        var fields = PreviewCountOptions.of(options)
            .put("product", product).put("units", units);
        return call(Routes.PREVIEW_COUNT, fields).answer();
    }

    /**
     * Return what a count would do, and change nothing.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param units The counted units, including the held ones.
     */
    public CompletableFuture<Answer> previewCountAsync(String product, long units) {
        return previewCountAsync(product, units, options -> {});
    }

    /** Return what a count would do, and change nothing. */
    public CompletableFuture<Answer> previewCountAsync(String product, long units,
            Consumer<PreviewCountOptions> options) {
        var fields = PreviewCountOptions.of(options)
            .put("product", product).put("units", units);
        return callAsync(Routes.PREVIEW_COUNT, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#previewCount}. */
    public static final class PreviewCountOptions {
        private final Fields fields = new Fields();

        PreviewCountOptions() {}

        /**
         * When the units were counted, or 0 for now. Later sales are subtracted. A product with
         * sales needs it.
         */
        public PreviewCountOptions takenMs(long takenMs) {
            fields.put("taken_ms", takenMs);
            return this;
        }

        /** How many of the counted units were sold, but not shipped. They do not become free. */
        public PreviewCountOptions unshipped(long unshipped) {
            fields.put("unshipped", unshipped);
            return this;
        }

        /** The units that it may write off, if they are a large part of the stock. */
        public PreviewCountOptions acceptedLoss(long acceptedLoss) {
            fields.put("accepted_loss", acceptedLoss);
            return this;
        }

        /** The codes of the doubts that you accept, with commas between them. */
        public PreviewCountOptions accept(String accept) {
            fields.put("accept", accept);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public PreviewCountOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public PreviewCountOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<PreviewCountOptions> options) {
            var chosen = new PreviewCountOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Promise that a product is never restocked.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Answer seal(String product) {
        return seal(product, options -> {});
    }

    /** Promise that a product is never restocked. */
    public Answer seal(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return call(Routes.SEAL, fields).answer();
    }

    /**
     * Promise that a product is never restocked.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Answer> sealAsync(String product) {
        return sealAsync(product, options -> {});
    }

    /** Promise that a product is never restocked. */
    public CompletableFuture<Answer> sealAsync(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return callAsync(Routes.SEAL, fields, reply -> reply.answer());
    }

    /**
     * Stop selling a product permanently.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Answer retire(String product) {
        return retire(product, options -> {});
    }

    /** Stop selling a product permanently. */
    public Answer retire(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return call(Routes.RETIRE, fields).answer();
    }

    /**
     * Stop selling a product permanently.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Answer> retireAsync(String product) {
        return retireAsync(product, options -> {});
    }

    /** Stop selling a product permanently. */
    public CompletableFuture<Answer> retireAsync(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return callAsync(Routes.RETIRE, fields, reply -> reply.answer());
    }

    /**
     * Create a product with the name of a retired one.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param stock The units of a new product.
     */
    public Answer reuseName(String product, long stock) {
        return reuseName(product, stock, options -> {});
    }

    /** Create a product with the name of a retired one. */
    public Answer reuseName(String product, long stock,
            Consumer<ReuseNameOptions> options) {
        var fields = ReuseNameOptions.of(options)
            .put("product", product).put("stock", stock);
        return call(Routes.REUSE_NAME, fields).answer();
    }

    /**
     * Create a product with the name of a retired one.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param stock The units of a new product.
     */
    public CompletableFuture<Answer> reuseNameAsync(String product, long stock) {
        return reuseNameAsync(product, stock, options -> {});
    }

    /** Create a product with the name of a retired one. */
    public CompletableFuture<Answer> reuseNameAsync(String product, long stock,
            Consumer<ReuseNameOptions> options) {
        var fields = ReuseNameOptions.of(options)
            .put("product", product).put("stock", stock);
        return callAsync(Routes.REUSE_NAME, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#reuseName}. */
    public static final class ReuseNameOptions {
        private final Fields fields = new Fields();

        ReuseNameOptions() {}

        /** The most units for one user. 0 = no limit. */
        public ReuseNameOptions perUserLimit(long perUserLimit) {
            fields.put("per_user_limit", perUserLimit);
            return this;
        }

        /** How long a hold lasts. */
        public ReuseNameOptions holdMs(long holdMs) {
            fields.put("hold_ms", holdMs);
            return this;
        }

        /** When selling starts. */
        public ReuseNameOptions opensMs(long opensMs) {
            fields.put("opens_ms", opensMs);
            return this;
        }

        /** When selling ends. 0 = never. */
        public ReuseNameOptions closesMs(long closesMs) {
            fields.put("closes_ms", closesMs);
            return this;
        }

        /** Whether a new hold can be sold after it has expired. */
        public ReuseNameOptions lateConfirms(boolean lateConfirms) {
            fields.put("late_confirms", lateConfirms);
            return this;
        }

        /** The longest time from the start of a hold to its deadline. 0 = twice {@code hold_ms}. */
        public ReuseNameOptions holdAgeMsMax(long holdAgeMsMax) {
            fields.put("hold_age_ms_max", holdAgeMsMax);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ReuseNameOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ReuseNameOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ReuseNameOptions> options) {
            var chosen = new ReuseNameOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Set the products on which a product draws.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Answer setDraws(String product) {
        return setDraws(product, options -> {});
    }

    /** Set the products on which a product draws. */
    public Answer setDraws(String product,
            Consumer<SetDrawsOptions> options) {
        var fields = SetDrawsOptions.of(options)
            .put("product", product);
        return call(Routes.SET_DRAWS, fields).answer();
    }

    /**
     * Set the products on which a product draws.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Answer> setDrawsAsync(String product) {
        return setDrawsAsync(product, options -> {});
    }

    /** Set the products on which a product draws. */
    public CompletableFuture<Answer> setDrawsAsync(String product,
            Consumer<SetDrawsOptions> options) {
        var fields = SetDrawsOptions.of(options)
            .put("product", product);
        return callAsync(Routes.SET_DRAWS, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#setDraws}. */
    public static final class SetDrawsOptions {
        private final Fields fields = new Fields();

        SetDrawsOptions() {}

        /** What each unit of the product also takes. Default: nothing. */
        public SetDrawsOptions draws(List<Item> draws) {
            fields.put("draws", draws);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public SetDrawsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public SetDrawsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<SetDrawsOptions> options) {
            var chosen = new SetDrawsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * List the products on which a product draws.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Listing<Draw> listDraws(String product) {
        return listDraws(product, options -> {});
    }

    /** List the products on which a product draws. */
    public Listing<Draw> listDraws(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return new Listing<>(this, Routes.LIST_DRAWS, fields,
            "draws", "", Draw::new);
    }

    /**
     * Change how long the returns of a product are checked.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Answer setReturnTerms(String product) {
        return setReturnTerms(product, options -> {});
    }

    /** Change how long the returns of a product are checked. */
    public Answer setReturnTerms(String product,
            Consumer<SetReturnTermsOptions> options) {
        var fields = SetReturnTermsOptions.of(options)
            .put("product", product);
        return call(Routes.SET_RETURN_TERMS, fields).answer();
    }

    /**
     * Change how long the returns of a product are checked.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Answer> setReturnTermsAsync(String product) {
        return setReturnTermsAsync(product, options -> {});
    }

    /** Change how long the returns of a product are checked. */
    public CompletableFuture<Answer> setReturnTermsAsync(String product,
            Consumer<SetReturnTermsOptions> options) {
        var fields = SetReturnTermsOptions.of(options)
            .put("product", product);
        return callAsync(Routes.SET_RETURN_TERMS, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#setReturnTerms}. */
    public static final class SetReturnTermsOptions {
        private final Fields fields = new Fields();

        SetReturnTermsOptions() {}

        /** How long after its sale the return of an order is checked against it. */
        public SetReturnTermsOptions periodMs(long periodMs) {
            fields.put("period_ms", periodMs);
            return this;
        }

        /** Whether units can come back although their order is forgotten. */
        public SetReturnTermsOptions allowUnverified(boolean allowUnverified) {
            fields.put("allow_unverified", allowUnverified);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public SetReturnTermsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public SetReturnTermsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<SetReturnTermsOptions> options) {
            var chosen = new SetReturnTermsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Read the return terms of a product. Empty if it does not exist.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Optional<ReturnTerms> showReturnTerms(String product) {
        return showReturnTerms(product, options -> {});
    }

    /** Read the return terms of a product. Empty if it does not exist. */
    public Optional<ReturnTerms> showReturnTerms(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return call(Routes.SHOW_RETURN_TERMS, fields).recordIfAny(ReturnTerms::new);
    }

    /**
     * Read the return terms of a product. Empty if it does not exist.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public CompletableFuture<Optional<ReturnTerms>> showReturnTermsAsync(String product) {
        return showReturnTermsAsync(product, options -> {});
    }

    /** Read the return terms of a product. Empty if it does not exist. */
    public CompletableFuture<Optional<ReturnTerms>> showReturnTermsAsync(String product,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("product", product);
        return callAsync(Routes.SHOW_RETURN_TERMS, fields, reply -> reply.recordIfAny(ReturnTerms::new));
    }

    /**
     * List the ordered items of a product.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     */
    public Listing<Reservation> listProductReservations(String product) {
        return listProductReservations(product, options -> {});
    }

    /** List the ordered items of a product. */
    public Listing<Reservation> listProductReservations(String product,
            Consumer<ListProductReservationsOptions> options) {
        var fields = ListProductReservationsOptions.of(options)
            .put("product", product);
        return new Listing<>(this, Routes.LIST_PRODUCT_RESERVATIONS, fields,
            "reservations", "cursor", Reservation::new);
    }

    /** The options of {@link Calls#listProductReservations}. */
    public static final class ListProductReservationsOptions {
        private final Fields fields = new Fields();

        ListProductReservationsOptions() {}

        /**
         * Only the items in this state. {@code reserved} is the same as {@code held}, and {@code
         * confirmed} means sold.
         */
        public ListProductReservationsOptions state(String state) {
            fields.put("state", state);
            return this;
        }

        /** How many entries one request fetches. */
        public ListProductReservationsOptions pageSize(long pageSize) {
            fields.put("limit", pageSize);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ListProductReservationsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ListProductReservationsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ListProductReservationsOptions> options) {
            var chosen = new ListProductReservationsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Read the state of a drop, with its current and next slot, from the node's cache. Empty if it
     * does not exist.
     * @param drop The name of the drop.
     */
    public Optional<DropState> showDrop(String drop) {
        return showDrop(drop, options -> {});
    }

    /**
     * Read the state of a drop, with its current and next slot, from the node's cache. Empty if it
     * does not exist.
     */
    public Optional<DropState> showDrop(String drop,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop);
        return call(Routes.SHOW_DROP, fields).recordIfAny(DropState::new);
    }

    /**
     * Read the state of a drop, with its current and next slot, from the node's cache. Empty if it
     * does not exist.
     * @param drop The name of the drop.
     */
    public CompletableFuture<Optional<DropState>> showDropAsync(String drop) {
        return showDropAsync(drop, options -> {});
    }

    /**
     * Read the state of a drop, with its current and next slot, from the node's cache. Empty if it
     * does not exist.
     */
    public CompletableFuture<Optional<DropState>> showDropAsync(String drop,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop);
        return callAsync(Routes.SHOW_DROP, fields, reply -> reply.recordIfAny(DropState::new));
    }

    /**
     * Read what a drop has sold. Empty if it does not exist.
     * @param drop The name of the drop.
     */
    public Optional<DropResults> showDropResults(String drop) {
        return showDropResults(drop, options -> {});
    }

    /** Read what a drop has sold. Empty if it does not exist. */
    public Optional<DropResults> showDropResults(String drop,
            Consumer<ShowDropResultsOptions> options) {
        var fields = ShowDropResultsOptions.of(options)
            .put("drop", drop);
        return call(Routes.SHOW_DROP_RESULTS, fields).recordIfAny(DropResults::new);
    }

    /**
     * Read what a drop has sold. Empty if it does not exist.
     * @param drop The name of the drop.
     */
    public CompletableFuture<Optional<DropResults>> showDropResultsAsync(String drop) {
        return showDropResultsAsync(drop, options -> {});
    }

    /** Read what a drop has sold. Empty if it does not exist. */
    public CompletableFuture<Optional<DropResults>> showDropResultsAsync(String drop,
            Consumer<ShowDropResultsOptions> options) {
        var fields = ShowDropResultsOptions.of(options)
            .put("drop", drop);
        return callAsync(Routes.SHOW_DROP_RESULTS, fields, reply -> reply.recordIfAny(DropResults::new));
    }

    /** The options of {@link Calls#showDropResults}. */
    public static final class ShowDropResultsOptions {
        private final Fields fields = new Fields();

        ShowDropResultsOptions() {}

        /**
         * Only the round or the trial with this {@code slot_ms}. Default: all rounds, without the
         * trials.
         */
        public ShowDropResultsOptions slotMs(long slotMs) {
            fields.put("slot_ms", slotMs);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ShowDropResultsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ShowDropResultsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ShowDropResultsOptions> options) {
            var chosen = new ShowDropResultsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Read what has become of the last ticket that a waiting room has given to a user. Empty if it
     * does not exist.
     * @param drop The name of the drop.
     * @param user The user whom the ticket names. A cart can have another.
     */
    public Optional<Turn> showTurn(String drop, String user) {
        return showTurn(drop, user, options -> {});
    }

    /**
     * Read what has become of the last ticket that a waiting room has given to a user. Empty if it
     * does not exist.
     */
    public Optional<Turn> showTurn(String drop, String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop).put("user", user);
        return call(Routes.SHOW_TURN, fields).recordIfAny(Turn::new);
    }

    /**
     * Read what has become of the last ticket that a waiting room has given to a user. Empty if it
     * does not exist.
     * @param drop The name of the drop.
     * @param user The user whom the ticket names. A cart can have another.
     */
    public CompletableFuture<Optional<Turn>> showTurnAsync(String drop, String user) {
        return showTurnAsync(drop, user, options -> {});
    }

    /**
     * Read what has become of the last ticket that a waiting room has given to a user. Empty if it
     * does not exist.
     */
    public CompletableFuture<Optional<Turn>> showTurnAsync(String drop, String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop).put("user", user);
        return callAsync(Routes.SHOW_TURN, fields, reply -> reply.recordIfAny(Turn::new));
    }

    /**
     * Make the cluster match the file of a drop, or only return the plan.
     * @param file The file of a drop: a text of TOML or JSON, or an object with its keys.
     */
    public DropPlan applyDrop(String file) {
        return applyDrop(file, options -> {});
    }

    /** Make the cluster match the file of a drop, or only return the plan. */
    public DropPlan applyDrop(String file,
            Consumer<ApplyDropOptions> options) {
        var fields = ApplyDropOptions.of(options)
            .put("file", file);
        return call(Routes.APPLY_DROP, fields).record(DropPlan::new);
    }

    /**
     * Make the cluster match the file of a drop, or only return the plan.
     * @param file The file of a drop: a text of TOML or JSON, or an object with its keys.
     */
    public CompletableFuture<DropPlan> applyDropAsync(String file) {
        return applyDropAsync(file, options -> {});
    }

    /** Make the cluster match the file of a drop, or only return the plan. */
    public CompletableFuture<DropPlan> applyDropAsync(String file,
            Consumer<ApplyDropOptions> options) {
        var fields = ApplyDropOptions.of(options)
            .put("file", file);
        return callAsync(Routes.APPLY_DROP, fields, reply -> reply.record(DropPlan::new));
    }

    /** The options of {@link Calls#applyDrop}. */
    public static final class ApplyDropOptions {
        private final Fields fields = new Fields();

        ApplyDropOptions() {}

        /** Its stock file, of up to 16 MiB, in base64. */
        public ApplyDropOptions sheetBase64(String sheetBase64) {
            fields.put("sheet_base64", sheetBase64);
            return this;
        }

        /** Only return the plan. */
        public ApplyDropOptions dryRun(boolean dryRun) {
            fields.put("dry_run", dryRun);
            return this;
        }

        /** The units that the plan may write off, if it has a {@code large_loss}. */
        public ApplyDropOptions acceptedLoss(long acceptedLoss) {
            fields.put("accepted_loss", acceptedLoss);
            return this;
        }

        /** The codes of the doubts that you accept, with commas between them. */
        public ApplyDropOptions accept(String accept) {
            fields.put("accept", accept);
            return this;
        }

        /** Let the file undo the settings that staff have changed. */
        public ApplyDropOptions overwrite(boolean overwrite) {
            fields.put("overwrite", overwrite);
            return this;
        }

        /** Remove the products, the waiting room and the waiting list that the file lacks. */
        public ApplyDropOptions prune(boolean prune) {
            fields.put("prune", prune);
            return this;
        }

        /**
         * Give existing products the stock of the file. A count without {@code taken_at} is then of
         * now.
         */
        public ApplyDropOptions changeStock(boolean changeStock) {
            fields.put("change_stock", changeStock);
            return this;
        }

        /** Change a drop that has ended, and open it again. */
        public ApplyDropOptions reopen(boolean reopen) {
            fields.put("reopen", reopen);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ApplyDropOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ApplyDropOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ApplyDropOptions> options) {
            var chosen = new ApplyDropOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Stop the new orders of a drop.
     * @param drop The name of the drop.
     */
    public Answer pauseDrop(String drop) {
        return pauseDrop(drop, options -> {});
    }

    /** Stop the new orders of a drop. */
    public Answer pauseDrop(String drop,
            Consumer<PauseDropOptions> options) {
        var fields = PauseDropOptions.of(options)
            .put("drop", drop);
        return call(Routes.PAUSE_DROP, fields).answer();
    }

    /**
     * Stop the new orders of a drop.
     * @param drop The name of the drop.
     */
    public CompletableFuture<Answer> pauseDropAsync(String drop) {
        return pauseDropAsync(drop, options -> {});
    }

    /** Stop the new orders of a drop. */
    public CompletableFuture<Answer> pauseDropAsync(String drop,
            Consumer<PauseDropOptions> options) {
        var fields = PauseDropOptions.of(options)
            .put("drop", drop);
        return callAsync(Routes.PAUSE_DROP, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#pauseDrop}. */
    public static final class PauseDropOptions {
        private final Fields fields = new Fields();

        PauseDropOptions() {}

        /** What buyers are told about the pause, in up to 200 bytes. */
        public PauseDropOptions message(String message) {
            fields.put("message", message);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public PauseDropOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public PauseDropOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<PauseDropOptions> options) {
            var chosen = new PauseDropOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * End the pause of a drop.
     * @param drop The name of the drop.
     */
    public Answer resumeDrop(String drop) {
        return resumeDrop(drop, options -> {});
    }

    /** End the pause of a drop. */
    public Answer resumeDrop(String drop,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop);
        return call(Routes.RESUME_DROP, fields).answer();
    }

    /**
     * End the pause of a drop.
     * @param drop The name of the drop.
     */
    public CompletableFuture<Answer> resumeDropAsync(String drop) {
        return resumeDropAsync(drop, options -> {});
    }

    /** End the pause of a drop. */
    public CompletableFuture<Answer> resumeDropAsync(String drop,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop);
        return callAsync(Routes.RESUME_DROP, fields, reply -> reply.answer());
    }

    /**
     * End a drop for good, and cancel its holds.
     * @param drop The name of the drop.
     */
    public Answer callOffDrop(String drop) {
        return callOffDrop(drop, options -> {});
    }

    /** End a drop for good, and cancel its holds. */
    public Answer callOffDrop(String drop,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop);
        return call(Routes.CALL_OFF_DROP, fields).answer();
    }

    /**
     * End a drop for good, and cancel its holds.
     * @param drop The name of the drop.
     */
    public CompletableFuture<Answer> callOffDropAsync(String drop) {
        return callOffDropAsync(drop, options -> {});
    }

    /** End a drop for good, and cancel its holds. */
    public CompletableFuture<Answer> callOffDropAsync(String drop,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("drop", drop);
        return callAsync(Routes.CALL_OFF_DROP, fields, reply -> reply.answer());
    }

    /**
     * Read the times, the rates and the ticket keys of a drop or a stored sale. Empty if it does
     * not exist.
     * @param sale The name of the drop.
     */
    public Optional<Sale> showSale(String sale) {
        return showSale(sale, options -> {});
    }

    /**
     * Read the times, the rates and the ticket keys of a drop or a stored sale. Empty if it does
     * not exist.
     */
    public Optional<Sale> showSale(String sale,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale);
        return call(Routes.SHOW_SALE, fields).recordIfAny(Sale::new);
    }

    /**
     * Read the times, the rates and the ticket keys of a drop or a stored sale. Empty if it does
     * not exist.
     * @param sale The name of the drop.
     */
    public CompletableFuture<Optional<Sale>> showSaleAsync(String sale) {
        return showSaleAsync(sale, options -> {});
    }

    /**
     * Read the times, the rates and the ticket keys of a drop or a stored sale. Empty if it does
     * not exist.
     */
    public CompletableFuture<Optional<Sale>> showSaleAsync(String sale,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale);
        return callAsync(Routes.SHOW_SALE, fields, reply -> reply.recordIfAny(Sale::new));
    }

    /**
     * Remove a drop or a stored sale with its keys.
     * @param sale The name of the drop.
     */
    public Answer removeSale(String sale) {
        return removeSale(sale, options -> {});
    }

    /** Remove a drop or a stored sale with its keys. */
    public Answer removeSale(String sale,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale);
        return call(Routes.REMOVE_SALE, fields).answer();
    }

    /**
     * Remove a drop or a stored sale with its keys.
     * @param sale The name of the drop.
     */
    public CompletableFuture<Answer> removeSaleAsync(String sale) {
        return removeSaleAsync(sale, options -> {});
    }

    /** Remove a drop or a stored sale with its keys. */
    public CompletableFuture<Answer> removeSaleAsync(String sale,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale);
        return callAsync(Routes.REMOVE_SALE, fields, reply -> reply.answer());
    }

    /**
     * Add a ticket key.
     * @param sale The name of the drop.
     * @param key The id of a ticket key.
     * @param secret 32 random bytes.
     */
    public Answer addSaleKey(String sale, long key, String secret) {
        return addSaleKey(sale, key, secret, options -> {});
    }

    /** Add a ticket key. */
    public Answer addSaleKey(String sale, long key, String secret,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("key", key).put("secret", secret);
        return call(Routes.ADD_SALE_KEY, fields).answer();
    }

    /**
     * Add a ticket key.
     * @param sale The name of the drop.
     * @param key The id of a ticket key.
     * @param secret 32 random bytes.
     */
    public CompletableFuture<Answer> addSaleKeyAsync(String sale, long key, String secret) {
        return addSaleKeyAsync(sale, key, secret, options -> {});
    }

    /** Add a ticket key. */
    public CompletableFuture<Answer> addSaleKeyAsync(String sale, long key, String secret,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("key", key).put("secret", secret);
        return callAsync(Routes.ADD_SALE_KEY, fields, reply -> reply.answer());
    }

    /**
     * Remove a ticket key.
     * @param sale The name of the drop.
     * @param key The id of a ticket key.
     */
    public Answer removeSaleKey(String sale, long key) {
        return removeSaleKey(sale, key, options -> {});
    }

    /** Remove a ticket key. */
    public Answer removeSaleKey(String sale, long key,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("key", key);
        return call(Routes.REMOVE_SALE_KEY, fields).answer();
    }

    /**
     * Remove a ticket key.
     * @param sale The name of the drop.
     * @param key The id of a ticket key.
     */
    public CompletableFuture<Answer> removeSaleKeyAsync(String sale, long key) {
        return removeSaleKeyAsync(sale, key, options -> {});
    }

    /** Remove a ticket key. */
    public CompletableFuture<Answer> removeSaleKeyAsync(String sale, long key,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("key", key);
        return callAsync(Routes.REMOVE_SALE_KEY, fields, reply -> reply.answer());
    }

    /**
     * Issue a ticket for a drop that has no waiting room.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer ticket(String sale, String user) {
        return ticket(sale, user, options -> {});
    }

    /** Issue a ticket for a drop that has no waiting room. */
    public Answer ticket(String sale, String user,
            Consumer<TicketOptions> options) {
        var fields = TicketOptions.of(options)
            .put("sale", sale).put("user", user);
        return call(Routes.TICKET, fields).answer();
    }

    /**
     * Issue a ticket for a drop that has no waiting room.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public CompletableFuture<Answer> ticketAsync(String sale, String user) {
        return ticketAsync(sale, user, options -> {});
    }

    /** Issue a ticket for a drop that has no waiting room. */
    public CompletableFuture<Answer> ticketAsync(String sale, String user,
            Consumer<TicketOptions> options) {
        var fields = TicketOptions.of(options)
            .put("sale", sale).put("user", user);
        return callAsync(Routes.TICKET, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#ticket}. */
    public static final class TicketOptions {
        private final Fields fields = new Fields();

        TicketOptions() {}

        /** The tier of the user. 0 = none. */
        public TicketOptions tier(long tier) {
            fields.put("tier", tier);
            return this;
        }

        /** How long the ticket is valid. */
        public TicketOptions validMs(long validMs) {
            fields.put("valid_ms", validMs);
            return this;
        }

        /** Whether the ticket serves only one hold of a cart. */
        public TicketOptions singleUse(boolean singleUse) {
            fields.put("single_use", singleUse);
            return this;
        }

        /** The id of the key that signs. Default: the highest id. */
        public TicketOptions key(long key) {
            fields.put("key", key);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public TicketOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public TicketOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<TicketOptions> options) {
            var chosen = new TicketOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /** List the bans in force. */
    public Listing<Ban> listBans() {
        return listBans(options -> {});
    }

    /** List the bans in force. */
    public Listing<Ban> listBans(
            Consumer<ListBansOptions> options) {
        var fields = ListBansOptions.of(options);
        return new Listing<>(this, Routes.LIST_BANS, fields,
            "bans", "from", Ban::new);
    }

    /** The options of {@link Calls#listBans}. */
    public static final class ListBansOptions {
        private final Fields fields = new Fields();

        ListBansOptions() {}

        /** Only the ban of this user. */
        public ListBansOptions user(String user) {
            fields.put("user", user);
            return this;
        }

        /** How many entries one request fetches. */
        public ListBansOptions pageSize(long pageSize) {
            fields.put("limit", pageSize);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ListBansOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ListBansOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ListBansOptions> options) {
            var chosen = new ListBansOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Ban a user, or replace the terms of the ban.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer putBan(String user) {
        return putBan(user, options -> {});
    }

    /** Ban a user, or replace the terms of the ban. */
    public Answer putBan(String user,
            Consumer<PutBanOptions> options) {
        var fields = PutBanOptions.of(options)
            .put("user", user);
        return call(Routes.PUT_BAN, fields).answer();
    }

    /**
     * Ban a user, or replace the terms of the ban.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public CompletableFuture<Answer> putBanAsync(String user) {
        return putBanAsync(user, options -> {});
    }

    /** Ban a user, or replace the terms of the ban. */
    public CompletableFuture<Answer> putBanAsync(String user,
            Consumer<PutBanOptions> options) {
        var fields = PutBanOptions.of(options)
            .put("user", user);
        return callAsync(Routes.PUT_BAN, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#putBan}. */
    public static final class PutBanOptions {
        private final Fields fields = new Fields();

        PutBanOptions() {}

        /** When the ban ends. Default: 0 = never. */
        public PutBanOptions untilMs(long untilMs) {
            fields.put("until_ms", untilMs);
            return this;
        }

        /** A code that your application defines. */
        public PutBanOptions reason(long reason) {
            fields.put("reason", reason);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public PutBanOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public PutBanOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<PutBanOptions> options) {
            var chosen = new PutBanOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Remove the ban of a user.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer removeBan(String user) {
        return removeBan(user, options -> {});
    }

    /** Remove the ban of a user. */
    public Answer removeBan(String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("user", user);
        return call(Routes.REMOVE_BAN, fields).answer();
    }

    /**
     * Remove the ban of a user.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public CompletableFuture<Answer> removeBanAsync(String user) {
        return removeBanAsync(user, options -> {});
    }

    /** Remove the ban of a user. */
    public CompletableFuture<Answer> removeBanAsync(String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("user", user);
        return callAsync(Routes.REMOVE_BAN, fields, reply -> reply.answer());
    }

    /**
     * Remove the name, the notes and the keys of a user, and tell the order systems.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer forgetUser(String user) {
        return forgetUser(user, options -> {});
    }

    /** Remove the name, the notes and the keys of a user, and tell the order systems. */
    public Answer forgetUser(String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("user", user);
        return call(Routes.FORGET_USER, fields).answer();
    }

    /**
     * Remove the name, the notes and the keys of a user, and tell the order systems.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public CompletableFuture<Answer> forgetUserAsync(String user) {
        return forgetUserAsync(user, options -> {});
    }

    /** Remove the name, the notes and the keys of a user, and tell the order systems. */
    public CompletableFuture<Answer> forgetUserAsync(String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("user", user);
        return callAsync(Routes.FORGET_USER, fields, reply -> reply.answer());
    }

    /**
     * Add a user to a waiting room.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer join(String sale, String user) {
        return join(sale, user, options -> {});
    }

    /** Add a user to a waiting room. */
    public Answer join(String sale, String user,
            Consumer<JoinOptions> options) {
        var fields = JoinOptions.of(options)
            .put("sale", sale).put("user", user);
        return call(Routes.JOIN, fields).answer();
    }

    /**
     * Add a user to a waiting room.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public CompletableFuture<Answer> joinAsync(String sale, String user) {
        return joinAsync(sale, user, options -> {});
    }

    /** Add a user to a waiting room. */
    public CompletableFuture<Answer> joinAsync(String sale, String user,
            Consumer<JoinOptions> options) {
        var fields = JoinOptions.of(options)
            .put("sale", sale).put("user", user);
        return callAsync(Routes.JOIN, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#join}. */
    public static final class JoinOptions {
        private final Fields fields = new Fields();

        JoinOptions() {}

        /** The tier of the user. 0 = none. */
        public JoinOptions tier(long tier) {
            fields.put("tier", tier);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public JoinOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public JoinOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<JoinOptions> options) {
            var chosen = new JoinOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Present a place: the status is admitted, or queueing while the user waits.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param place The signed proof of a join.
     */
    public Answer claim(String sale, String user, String place) {
        return claim(sale, user, place, options -> {});
    }

    /** Present a place: the status is admitted, or queueing while the user waits. */
    public Answer claim(String sale, String user, String place,
            Consumer<ClaimOptions> options) {
        var fields = ClaimOptions.of(options)
            .put("sale", sale).put("user", user).put("place", place);
        return call(Routes.CLAIM, fields).answer();
    }

    /**
     * Present a place: the status is admitted, or queueing while the user waits.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param place The signed proof of a join.
     */
    public CompletableFuture<Answer> claimAsync(String sale, String user, String place) {
        return claimAsync(sale, user, place, options -> {});
    }

    /** Present a place: the status is admitted, or queueing while the user waits. */
    public CompletableFuture<Answer> claimAsync(String sale, String user, String place,
            Consumer<ClaimOptions> options) {
        var fields = ClaimOptions.of(options)
            .put("sale", sale).put("user", user).put("place", place);
        return callAsync(Routes.CLAIM, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#claim}. */
    public static final class ClaimOptions {
        private final Fields fields = new Fields();

        ClaimOptions() {}

        /** The wanted units of any products, if there are no items. */
        public ClaimOptions quantity(long quantity) {
            fields.put("quantity", quantity);
            return this;
        }

        /** The wanted products. The units of the ticket are the first ones of this list. */
        public ClaimOptions items(List<Item> items) {
            fields.put("items", items);
            return this;
        }

        /** Whether the user waits until the waiting room has all items. */
        public ClaimOptions all(boolean all) {
            fields.put("all", all);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public ClaimOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public ClaimOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<ClaimOptions> options) {
            var chosen = new ClaimOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Move the unused ticket of a waiting room to a user, and return the ticket of this user.
     * @param ticket The ticket of a waiting room. It names the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer bindTicket(String ticket, String user) {
        return bindTicket(ticket, user, options -> {});
    }

    /** Move the unused ticket of a waiting room to a user, and return the ticket of this user. */
    public Answer bindTicket(String ticket, String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("ticket", ticket).put("user", user);
        return call(Routes.BIND_TICKET, fields).answer();
    }

    /**
     * Move the unused ticket of a waiting room to a user, and return the ticket of this user.
     * @param ticket The ticket of a waiting room. It names the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public CompletableFuture<Answer> bindTicketAsync(String ticket, String user) {
        return bindTicketAsync(ticket, user, options -> {});
    }

    /** Move the unused ticket of a waiting room to a user, and return the ticket of this user. */
    public CompletableFuture<Answer> bindTicketAsync(String ticket, String user,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("ticket", ticket).put("user", user);
        return callAsync(Routes.BIND_TICKET, fields, reply -> reply.answer());
    }

    /**
     * Give a place to another user, such as a guest's to the account.
     * @param sale The name of the drop.
     * @param user The present holder, such as the session of a guest.
     * @param place The signed proof of a join.
     * @param to The new holder.
     */
    public Answer movePlace(String sale, String user, String place, String to) {
        return movePlace(sale, user, place, to, options -> {});
    }

    /** Give a place to another user, such as a guest's to the account. */
    public Answer movePlace(String sale, String user, String place, String to,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("user", user).put("place", place).put("to", to);
        return call(Routes.MOVE_PLACE, fields).answer();
    }

    /**
     * Give a place to another user, such as a guest's to the account.
     * @param sale The name of the drop.
     * @param user The present holder, such as the session of a guest.
     * @param place The signed proof of a join.
     * @param to The new holder.
     */
    public CompletableFuture<Answer> movePlaceAsync(
            String sale, String user, String place, String to) {
        return movePlaceAsync(sale, user, place, to, options -> {});
    }

    /** Give a place to another user, such as a guest's to the account. */
    public CompletableFuture<Answer> movePlaceAsync(
            String sale, String user, String place, String to,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("user", user).put("place", place).put("to", to);
        return callAsync(Routes.MOVE_PLACE, fields, reply -> reply.answer());
    }

    /**
     * Give back the unused ticket of a place, or withdraw its claim.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param place The signed proof of a join.
     */
    public Answer leave(String sale, String user, String place) {
        return leave(sale, user, place, options -> {});
    }

    /** Give back the unused ticket of a place, or withdraw its claim. */
    public Answer leave(String sale, String user, String place,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("user", user).put("place", place);
        return call(Routes.LEAVE, fields).answer();
    }

    /**
     * Give back the unused ticket of a place, or withdraw its claim.
     * @param sale The name of the drop.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param place The signed proof of a join.
     */
    public CompletableFuture<Answer> leaveAsync(String sale, String user, String place) {
        return leaveAsync(sale, user, place, options -> {});
    }

    /** Give back the unused ticket of a place, or withdraw its claim. */
    public CompletableFuture<Answer> leaveAsync(String sale, String user, String place,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("user", user).put("place", place);
        return callAsync(Routes.LEAVE, fields, reply -> reply.answer());
    }

    /**
     * Read the public state of a waiting room from the cache of the node. Empty if it does not
     * exist.
     * @param sale The name of the drop.
     */
    public Optional<Line> showLine(String sale) {
        return showLine(sale, options -> {});
    }

    /**
     * Read the public state of a waiting room from the cache of the node. Empty if it does not
     * exist.
     */
    public Optional<Line> showLine(String sale,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale);
        return call(Routes.SHOW_LINE, fields).recordIfAny(Line::new);
    }

    /**
     * Read the public state of a waiting room from the cache of the node. Empty if it does not
     * exist.
     * @param sale The name of the drop.
     */
    public CompletableFuture<Optional<Line>> showLineAsync(String sale) {
        return showLineAsync(sale, options -> {});
    }

    /**
     * Read the public state of a waiting room from the cache of the node. Empty if it does not
     * exist.
     */
    public CompletableFuture<Optional<Line>> showLineAsync(String sale,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale);
        return callAsync(Routes.SHOW_LINE, fields, reply -> reply.recordIfAny(Line::new));
    }

    /**
     * Read the public state of one draw of a waiting room, also of a later one. Empty if it does
     * not exist.
     * @param sale The name of the drop.
     * @param lineId The id from the answer to a join.
     */
    public Optional<Line> showLineById(String sale, long lineId) {
        return showLineById(sale, lineId, options -> {});
    }

    /**
     * Read the public state of one draw of a waiting room, also of a later one. Empty if it does
     * not exist.
     */
    public Optional<Line> showLineById(String sale, long lineId,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("line_id", lineId);
        return call(Routes.SHOW_LINE_BY_ID, fields).recordIfAny(Line::new);
    }

    /**
     * Read the public state of one draw of a waiting room, also of a later one. Empty if it does
     * not exist.
     * @param sale The name of the drop.
     * @param lineId The id from the answer to a join.
     */
    public CompletableFuture<Optional<Line>> showLineByIdAsync(String sale, long lineId) {
        return showLineByIdAsync(sale, lineId, options -> {});
    }

    /**
     * Read the public state of one draw of a waiting room, also of a later one. Empty if it does
     * not exist.
     */
    public CompletableFuture<Optional<Line>> showLineByIdAsync(String sale, long lineId,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("line_id", lineId);
        return callAsync(Routes.SHOW_LINE_BY_ID, fields, reply -> reply.recordIfAny(Line::new));
    }

    /**
     * Pass the value of the announced beacon to a waiting room.
     * @param sale The name of the drop.
     * @param value The value that the beacon's source has published.
     */
    public Answer putBeaconValue(String sale, String value) {
        return putBeaconValue(sale, value, options -> {});
    }

    /** Pass the value of the announced beacon to a waiting room. */
    public Answer putBeaconValue(String sale, String value,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("value", value);
        return call(Routes.PUT_BEACON_VALUE, fields).answer();
    }

    /**
     * Pass the value of the announced beacon to a waiting room.
     * @param sale The name of the drop.
     * @param value The value that the beacon's source has published.
     */
    public CompletableFuture<Answer> putBeaconValueAsync(String sale, String value) {
        return putBeaconValueAsync(sale, value, options -> {});
    }

    /** Pass the value of the announced beacon to a waiting room. */
    public CompletableFuture<Answer> putBeaconValueAsync(String sale, String value,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("sale", sale).put("value", value);
        return callAsync(Routes.PUT_BEACON_VALUE, fields, reply -> reply.answer());
    }

    /**
     * Read a consumer group. Empty if it does not exist.
     * @param group The name of the consumer group.
     */
    public Optional<Group> showGroup(String group) {
        return showGroup(group, options -> {});
    }

    /** Read a consumer group. Empty if it does not exist. */
    public Optional<Group> showGroup(String group,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group);
        return call(Routes.SHOW_GROUP, fields).recordIfAny(Group::new);
    }

    /**
     * Read a consumer group. Empty if it does not exist.
     * @param group The name of the consumer group.
     */
    public CompletableFuture<Optional<Group>> showGroupAsync(String group) {
        return showGroupAsync(group, options -> {});
    }

    /** Read a consumer group. Empty if it does not exist. */
    public CompletableFuture<Optional<Group>> showGroupAsync(String group,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group);
        return callAsync(Routes.SHOW_GROUP, fields, reply -> reply.recordIfAny(Group::new));
    }

    /**
     * Create a consumer group, unless it exists.
     * @param group The name of the consumer group.
     */
    public Group createGroup(String group) {
        return createGroup(group, options -> {});
    }

    /** Create a consumer group, unless it exists. */
    public Group createGroup(String group,
            Consumer<CreateGroupOptions> options) {
        var fields = CreateGroupOptions.of(options)
            .put("group", group);
        return call(Routes.CREATE_GROUP, fields).record(Group::new);
    }

    /**
     * Create a consumer group, unless it exists.
     * @param group The name of the consumer group.
     */
    public CompletableFuture<Group> createGroupAsync(String group) {
        return createGroupAsync(group, options -> {});
    }

    /** Create a consumer group, unless it exists. */
    public CompletableFuture<Group> createGroupAsync(String group,
            Consumer<CreateGroupOptions> options) {
        var fields = CreateGroupOptions.of(options)
            .put("group", group);
        return callAsync(Routes.CREATE_GROUP, fields, reply -> reply.record(Group::new));
    }

    /** The options of {@link Calls#createGroup}. */
    public static final class CreateGroupOptions {
        private final Fields fields = new Fields();

        CreateGroupOptions() {}

        /** The group gets the events after this sequence. Default: 0. */
        public CreateGroupOptions startAfter(long startAfter) {
            fields.put("start_after", startAfter);
            return this;
        }

        /** The kinds of events for the group. Default: all. */
        public CreateGroupOptions kinds(List<EventKind> kinds) {
            fields.putAll("kinds", kinds);
            return this;
        }

        /** The failed deliveries that make a dead letter. 0 = never. */
        public CreateGroupOptions attemptsMax(long attemptsMax) {
            fields.put("attempts_max", attemptsMax);
            return this;
        }

        /** The delay after the first failed delivery. */
        public CreateGroupOptions retryDelayMs(long retryDelayMs) {
            fields.put("retry_delay_ms", retryDelayMs);
            return this;
        }

        /** The longest delay after a failed delivery. */
        public CreateGroupOptions retryDelayMsMax(long retryDelayMsMax) {
            fields.put("retry_delay_ms_max", retryDelayMsMax);
            return this;
        }

        /** The group removes a member that is silent for this time. */
        public CreateGroupOptions sessionTimeoutMs(long sessionTimeoutMs) {
            fields.put("session_timeout_ms", sessionTimeoutMs);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public CreateGroupOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public CreateGroupOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<CreateGroupOptions> options) {
            var chosen = new CreateGroupOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Say that the consumers of a group understand exchanges and transfers.
     * @param group The name of the consumer group.
     */
    public Answer acceptExchanges(String group) {
        return acceptExchanges(group, options -> {});
    }

    /** Say that the consumers of a group understand exchanges and transfers. */
    public Answer acceptExchanges(String group,
            Consumer<AcceptExchangesOptions> options) {
        var fields = AcceptExchangesOptions.of(options)
            .put("group", group);
        return call(Routes.ACCEPT_EXCHANGES, fields).answer();
    }

    /**
     * Say that the consumers of a group understand exchanges and transfers.
     * @param group The name of the consumer group.
     */
    public CompletableFuture<Answer> acceptExchangesAsync(String group) {
        return acceptExchangesAsync(group, options -> {});
    }

    /** Say that the consumers of a group understand exchanges and transfers. */
    public CompletableFuture<Answer> acceptExchangesAsync(String group,
            Consumer<AcceptExchangesOptions> options) {
        var fields = AcceptExchangesOptions.of(options)
            .put("group", group);
        return callAsync(Routes.ACCEPT_EXCHANGES, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#acceptExchanges}. */
    public static final class AcceptExchangesOptions {
        private final Fields fields = new Fields();

        AcceptExchangesOptions() {}

        /** Whether its consumers read {@code part_of}. Default: true. */
        public AcceptExchangesOptions accepts(boolean accepts) {
            fields.put("accepts", accepts);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public AcceptExchangesOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public AcceptExchangesOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<AcceptExchangesOptions> options) {
            var chosen = new AcceptExchangesOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Join a consumer group.
     * @param group The name of the consumer group.
     * @param member A number that only this process uses in the group.
     */
    public Answer joinGroup(String group, long member) {
        return joinGroup(group, member, options -> {});
    }

    /** Join a consumer group. */
    public Answer joinGroup(String group, long member,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group).put("member", member);
        return call(Routes.JOIN_GROUP, fields).answer();
    }

    /**
     * Join a consumer group.
     * @param group The name of the consumer group.
     * @param member A number that only this process uses in the group.
     */
    public CompletableFuture<Answer> joinGroupAsync(String group, long member) {
        return joinGroupAsync(group, member, options -> {});
    }

    /** Join a consumer group. */
    public CompletableFuture<Answer> joinGroupAsync(String group, long member,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group).put("member", member);
        return callAsync(Routes.JOIN_GROUP, fields, reply -> reply.answer());
    }

    /**
     * Leave a consumer group.
     * @param group The name of the consumer group.
     * @param member A number that only this process uses in the group.
     */
    public Answer leaveGroup(String group, long member) {
        return leaveGroup(group, member, options -> {});
    }

    /** Leave a consumer group. */
    public Answer leaveGroup(String group, long member,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group).put("member", member);
        return call(Routes.LEAVE_GROUP, fields).answer();
    }

    /**
     * Leave a consumer group.
     * @param group The name of the consumer group.
     * @param member A number that only this process uses in the group.
     */
    public CompletableFuture<Answer> leaveGroupAsync(String group, long member) {
        return leaveGroupAsync(group, member, options -> {});
    }

    /** Leave a consumer group. */
    public CompletableFuture<Answer> leaveGroupAsync(String group, long member,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group).put("member", member);
        return callAsync(Routes.LEAVE_GROUP, fields, reply -> reply.answer());
    }

    /**
     * Wait for the first events that are not acknowledged.
     * @param group The name of the consumer group.
     * @param member A number that only this process uses in the group.
     */
    public EventBatch poll(String group, long member) {
        return poll(group, member, options -> {});
    }

    /** Wait for the first events that are not acknowledged. */
    public EventBatch poll(String group, long member,
            Consumer<PollOptions> options) {
        var fields = PollOptions.of(options)
            .put("group", group).put("member", member);
        return call(Routes.POLL, fields).record(EventBatch::new);
    }

    /**
     * Wait for the first events that are not acknowledged.
     * @param group The name of the consumer group.
     * @param member A number that only this process uses in the group.
     */
    public CompletableFuture<EventBatch> pollAsync(String group, long member) {
        return pollAsync(group, member, options -> {});
    }

    /** Wait for the first events that are not acknowledged. */
    public CompletableFuture<EventBatch> pollAsync(String group, long member,
            Consumer<PollOptions> options) {
        var fields = PollOptions.of(options)
            .put("group", group).put("member", member);
        return callAsync(Routes.POLL, fields, reply -> reply.record(EventBatch::new));
    }

    /** The options of {@link Calls#poll}. */
    public static final class PollOptions {
        private final Fields fields = new Fields();

        PollOptions() {}

        /** The most events in a batch. */
        public PollOptions limit(long limit) {
            fields.put("limit", limit);
            return this;
        }

        /** How long to wait if there is no event. */
        public PollOptions waitMs(long waitMs) {
            fields.put("wait_ms", waitMs);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public PollOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public PollOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<PollOptions> options) {
            var chosen = new PollOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Acknowledge a batch.
     * @param group The name of the consumer group.
     * @param receipt Identifies a batch.
     */
    public Answer ack(String group, String receipt) {
        return ack(group, receipt, options -> {});
    }

    /** Acknowledge a batch. */
    public Answer ack(String group, String receipt,
            Consumer<AckOptions> options) {
        var fields = AckOptions.of(options)
            .put("group", group).put("receipt", receipt);
        return call(Routes.ACK, fields).answer();
    }

    /**
     * Acknowledge a batch.
     * @param group The name of the consumer group.
     * @param receipt Identifies a batch.
     */
    public CompletableFuture<Answer> ackAsync(String group, String receipt) {
        return ackAsync(group, receipt, options -> {});
    }

    /** Acknowledge a batch. */
    public CompletableFuture<Answer> ackAsync(String group, String receipt,
            Consumer<AckOptions> options) {
        var fields = AckOptions.of(options)
            .put("group", group).put("receipt", receipt);
        return callAsync(Routes.ACK, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#ack}. */
    public static final class AckOptions {
        private final Fields fields = new Fields();

        AckOptions() {}

        /** Acknowledge only the events up to this sequence. */
        public AckOptions upto(long upto) {
            fields.put("upto", upto);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public AckOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public AckOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<AckOptions> options) {
            var chosen = new AckOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Report that an event could not be processed.
     * @param group The name of the consumer group.
     * @param receipt Identifies a batch.
     * @param sequence The sequence of the event.
     */
    public Answer nak(String group, String receipt, long sequence) {
        return nak(group, receipt, sequence, options -> {});
    }

    /** Report that an event could not be processed. */
    public Answer nak(String group, String receipt, long sequence,
            Consumer<NakOptions> options) {
        var fields = NakOptions.of(options)
            .put("group", group).put("receipt", receipt).put("sequence", sequence);
        return call(Routes.NAK, fields).answer();
    }

    /**
     * Report that an event could not be processed.
     * @param group The name of the consumer group.
     * @param receipt Identifies a batch.
     * @param sequence The sequence of the event.
     */
    public CompletableFuture<Answer> nakAsync(String group, String receipt, long sequence) {
        return nakAsync(group, receipt, sequence, options -> {});
    }

    /** Report that an event could not be processed. */
    public CompletableFuture<Answer> nakAsync(String group, String receipt, long sequence,
            Consumer<NakOptions> options) {
        var fields = NakOptions.of(options)
            .put("group", group).put("receipt", receipt).put("sequence", sequence);
        return callAsync(Routes.NAK, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#nak}. */
    public static final class NakOptions {
        private final Fields fields = new Fields();

        NakOptions() {}

        /** A code of your own for the dead letter. */
        public NakOptions cause(long cause) {
            fields.put("cause", cause);
            return this;
        }

        /** Whether the event becomes a dead letter at once. */
        public NakOptions permanent(boolean permanent) {
            fields.put("permanent", permanent);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public NakOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public NakOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<NakOptions> options) {
            var chosen = new NakOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Create a pool, unless it exists.
     * @param group The name of the consumer group.
     */
    public Answer createPool(String group) {
        return createPool(group, options -> {});
    }

    /** Create a pool, unless it exists. */
    public Answer createPool(String group,
            Consumer<CreatePoolOptions> options) {
        var fields = CreatePoolOptions.of(options)
            .put("group", group);
        return call(Routes.CREATE_POOL, fields).answer();
    }

    /**
     * Create a pool, unless it exists.
     * @param group The name of the consumer group.
     */
    public CompletableFuture<Answer> createPoolAsync(String group) {
        return createPoolAsync(group, options -> {});
    }

    /** Create a pool, unless it exists. */
    public CompletableFuture<Answer> createPoolAsync(String group,
            Consumer<CreatePoolOptions> options) {
        var fields = CreatePoolOptions.of(options)
            .put("group", group);
        return callAsync(Routes.CREATE_POOL, fields, reply -> reply.answer());
    }

    /** The options of {@link Calls#createPool}. */
    public static final class CreatePoolOptions {
        private final Fields fields = new Fields();

        CreatePoolOptions() {}

        /** The pool gets the events after this sequence. Default: 0. */
        public CreatePoolOptions startAfter(long startAfter) {
            fields.put("start_after", startAfter);
            return this;
        }

        /** The kinds of events for the pool. Default: all. */
        public CreatePoolOptions kinds(List<EventKind> kinds) {
            fields.putAll("kinds", kinds);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public CreatePoolOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public CreatePoolOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<CreatePoolOptions> options) {
            var chosen = new CreatePoolOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Wait for the next events of a pool.
     * @param group The name of the consumer group.
     * @param worker The name of the worker, such as that of its host.
     */
    public TakenEvents takeEvents(String group, String worker) {
        return takeEvents(group, worker, options -> {});
    }

    /** Wait for the next events of a pool. */
    public TakenEvents takeEvents(String group, String worker,
            Consumer<TakeEventsOptions> options) {
        var fields = TakeEventsOptions.of(options)
            .put("group", group).put("worker", worker);
        return call(Routes.TAKE_EVENTS, fields).record(TakenEvents::new);
    }

    /**
     * Wait for the next events of a pool.
     * @param group The name of the consumer group.
     * @param worker The name of the worker, such as that of its host.
     */
    public CompletableFuture<TakenEvents> takeEventsAsync(String group, String worker) {
        return takeEventsAsync(group, worker, options -> {});
    }

    /** Wait for the next events of a pool. */
    public CompletableFuture<TakenEvents> takeEventsAsync(String group, String worker,
            Consumer<TakeEventsOptions> options) {
        var fields = TakeEventsOptions.of(options)
            .put("group", group).put("worker", worker);
        return callAsync(Routes.TAKE_EVENTS, fields, reply -> reply.record(TakenEvents::new));
    }

    /** The options of {@link Calls#takeEvents}. */
    public static final class TakeEventsOptions {
        private final Fields fields = new Fields();

        TakeEventsOptions() {}

        /** The most events. */
        public TakeEventsOptions limit(long limit) {
            fields.put("limit", limit);
            return this;
        }

        /** How long to wait if there is no event. */
        public TakeEventsOptions waitMs(long waitMs) {
            fields.put("wait_ms", waitMs);
            return this;
        }

        /** First take over the events that any worker has had for this time. */
        public TakeEventsOptions claimAfterMs(long claimAfterMs) {
            fields.put("claim_after_ms", claimAfterMs);
            return this;
        }

        /** How long this call is retried. Default: the timeout of the client. */
        public TakeEventsOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public TakeEventsOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<TakeEventsOptions> options) {
            var chosen = new TakeEventsOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }

    /**
     * Acknowledge single events of a pool.
     * @param group The name of the consumer group.
     * @param sequences The sequences of the events.
     */
    public Answer ackEvents(String group, List<Long> sequences) {
        return ackEvents(group, sequences, options -> {});
    }

    /** Acknowledge single events of a pool. */
    public Answer ackEvents(String group, List<Long> sequences,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group).putAll("sequences", sequences);
        return call(Routes.ACK_EVENTS, fields).answer();
    }

    /**
     * Acknowledge single events of a pool.
     * @param group The name of the consumer group.
     * @param sequences The sequences of the events.
     */
    public CompletableFuture<Answer> ackEventsAsync(String group, List<Long> sequences) {
        return ackEventsAsync(group, sequences, options -> {});
    }

    /** Acknowledge single events of a pool. */
    public CompletableFuture<Answer> ackEventsAsync(String group, List<Long> sequences,
            Consumer<CallOptions> options) {
        var fields = CallOptions.of(options)
            .put("group", group).putAll("sequences", sequences);
        return callAsync(Routes.ACK_EVENTS, fields, reply -> reply.answer());
    }

    /** The options of a call that has no others. */
    public static final class CallOptions {
        private final Fields fields = new Fields();

        CallOptions() {}

        /** How long this call is retried. Default: the timeout of the client. */
        public CallOptions timeout(Duration time) {
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }

        /** The W3C trace context of this call. Default: that of the current span. */
        public CallOptions traceparent(String traceparent) {
            fields.traceparent = traceparent;
            return this;
        }

        static Fields of(Consumer<CallOptions> options) {
            var chosen = new CallOptions();
            options.accept(chosen);
            return chosen.fields;
        }
    }
}
