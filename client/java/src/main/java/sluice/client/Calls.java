// Do not edit: engine/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.List;
import java.util.function.Consumer;

/** The calls of a {@link Client}. They throw a {@link SluiceException} if they have no answer. */
public abstract class Calls {
    Calls() {}

    abstract Answer call(Route route, Fields fields);

    /**
     * Hold units of a product for a user.
     * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param quantity A number of units.
     */
    public Answer reserve(String product, String user, long quantity) {
        return reserve(product, user, quantity, options -> {});
    }

    /** Hold units of a product for a user. */
    public Answer reserve(String product, String user, long quantity,
            Consumer<ReserveOptions> options) {
        var chosen = new ReserveOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/reservations", true),
            chosen.fields.put("product", product).put("user", user).put("quantity", quantity));
    }

    /** The options of {@link Calls#reserve}. */
    public static final class ReserveOptions {
        private final Fields fields = new Fields();

        ReserveOptions() {}

        /** Your own id. Default: a new one. */
        public ReserveOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** An admission ticket. */
        public ReserveOptions ticket(String ticket) {
            fields.put("ticket", ticket);
            return this;
        }

        /** How long the hold lasts. Default: the hold time of the product. */
        public ReserveOptions holdMs(long holdMs) {
            fields.put("hold_ms", holdMs);
            return this;
        }

        /** Up to 256 bytes that each event of the reservation has. */
        public ReserveOptions note(String note) {
            fields.put("note", note);
            return this;
        }

        /** The note in base64, instead of {@code note}. */
        public ReserveOptions noteBase64(String noteBase64) {
            fields.put("note_base64", noteBase64);
            return this;
        }
    }

    /**
     * Hold all items of a basket, or none.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param items All items of the order. Items of one product count together.
     */
    public Answer basket(String user, List<Item> items) {
        return basket(user, items, options -> {});
    }

    /** Hold all items of a basket, or none. */
    public Answer basket(String user, List<Item> items,
            Consumer<BasketOptions> options) {
        var chosen = new BasketOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/baskets", true),
            chosen.fields.put("user", user).put("items", items));
    }

    /** The options of {@link Calls#basket}. */
    public static final class BasketOptions {
        private final Fields fields = new Fields();

        BasketOptions() {}

        /** Your own id. Default: a new one. */
        public BasketOptions id(String id) {
            fields.put("id", id);
            return this;
        }

        /** An admission ticket. */
        public BasketOptions ticket(String ticket) {
            fields.put("ticket", ticket);
            return this;
        }

        /** How long the hold lasts. Default: the shortest hold time of the products. */
        public BasketOptions holdMs(long holdMs) {
            fields.put("hold_ms", holdMs);
            return this;
        }

        /** Up to 256 bytes that each event of the reservation has. */
        public BasketOptions note(String note) {
            fields.put("note", note);
            return this;
        }

        /** The note in base64, instead of {@code note}. */
        public BasketOptions noteBase64(String noteBase64) {
            fields.put("note_base64", noteBase64);
            return this;
        }

        /** Whether the units are sold at once. */
        public BasketOptions confirm(boolean confirm) {
            fields.put("confirm", confirm);
            return this;
        }
    }

    /**
     * Move the deadline of a hold to a later time.
     * @param deadlineMs When the hold expires at the earliest.
     */
    public Answer extend(String id, long deadlineMs) {
        return call(new Route("POST", "/v1/reservations/{id}/extend", false),
            new Fields().put("id", id).put("deadline_ms", deadlineMs));
    }

    /**
     * Replace the items of a hold.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param items All items of the order. Items of one product count together.
     * @param version Higher than that of each earlier change, also a refused one. A new basket has
     * version 1.
     */
    public Answer change(String id, String user, List<Item> items, long version) {
        return change(id, user, items, version, options -> {});
    }

    /** Replace the items of a hold. */
    public Answer change(String id, String user, List<Item> items, long version,
            Consumer<ChangeOptions> options) {
        var chosen = new ChangeOptions();
        options.accept(chosen);
        return call(new Route("PUT", "/v1/reservations/{id}/items", false),
            chosen.fields.put("id", id).put("user", user).put("items", items).put("version", version));
    }

    /** The options of {@link Calls#change}. */
    public static final class ChangeOptions {
        private final Fields fields = new Fields();

        ChangeOptions() {}

        /** An admission ticket. */
        public ChangeOptions ticket(String ticket) {
            fields.put("ticket", ticket);
            return this;
        }

        /** Up to 256 bytes that each event of the reservation has. */
        public ChangeOptions note(String note) {
            fields.put("note", note);
            return this;
        }

        /** The note in base64, instead of {@code note}. */
        public ChangeOptions noteBase64(String noteBase64) {
            fields.put("note_base64", noteBase64);
            return this;
        }

        /** Whether the units are sold at once. */
        public ChangeOptions confirm(boolean confirm) {
            fields.put("confirm", confirm);
            return this;
        }
    }

    /** Sell the units of a reservation. */
    public Answer confirm(String id) {
        return confirm(id, options -> {});
    }

    /** Sell the units of a reservation. */
    public Answer confirm(String id,
            Consumer<ConfirmOptions> options) {
        var chosen = new ConfirmOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/reservations/{id}/confirm", false),
            chosen.fields.put("id", id));
    }

    /** The options of {@link Calls#confirm}. */
    public static final class ConfirmOptions {
        private final Fields fields = new Fields();

        ConfirmOptions() {}

        /**
         * The version that was paid. If the order has another one, nothing is sold. Default: any.
         */
        public ConfirmOptions version(long version) {
            fields.put("version", version);
            return this;
        }
    }

    /** Free the units of a reservation. */
    public Answer cancel(String id) {
        return cancel(id, options -> {});
    }

    /** Free the units of a reservation. */
    public Answer cancel(String id,
            Consumer<CancelOptions> options) {
        var chosen = new CancelOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/reservations/{id}/cancel", false),
            chosen.fields.put("id", id));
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
    }

    /** Return the outcome of an id, or block an id that has none. */
    public Answer resolve(String id) {
        return call(new Route("POST", "/v1/reservations/{id}/resolve", false),
            new Fields().put("id", id));
    }

    /**
     * Take sold units back.
     * @param order The id of the confirmed reservation or basket.
     */
    public Answer returnUnits(String order) {
        return returnUnits(order, options -> {});
    }

    /** Take sold units back. */
    public Answer returnUnits(String order,
            Consumer<ReturnUnitsOptions> options) {
        var chosen = new ReturnUnitsOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/returns", true),
            chosen.fields.put("order", order));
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
    }

    /**
     * Issue a ticket for a sale that has no line.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer ticket(String sale, String user) {
        return ticket(sale, user, options -> {});
    }

    /** Issue a ticket for a sale that has no line. */
    public Answer ticket(String sale, String user,
            Consumer<TicketOptions> options) {
        var chosen = new TicketOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/sales/{sale}/tickets", false),
            chosen.fields.put("sale", sale).put("user", user));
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

        /** Whether the ticket names a new reservation id. */
        public TicketOptions singleUse(boolean singleUse) {
            fields.put("single_use", singleUse);
            return this;
        }

        /** The id of the key that signs. Default: the highest id. */
        public TicketOptions key(long key) {
            fields.put("key", key);
            return this;
        }
    }

    /**
     * Add a user to the line of a sale.
     * @param user The number of the user, or a name of up to 128 bytes.
     */
    public Answer join(String sale, String user) {
        return join(sale, user, options -> {});
    }

    /** Add a user to the line of a sale. */
    public Answer join(String sale, String user,
            Consumer<JoinOptions> options) {
        var chosen = new JoinOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/sales/{sale}/line/join", false),
            chosen.fields.put("sale", sale).put("user", user));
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
    }

    /**
     * Present a place: the status is admitted, or queueing while the user waits.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param place The signed proof of a join.
     */
    public Answer claim(String sale, String user, String place) {
        return claim(sale, user, place, options -> {});
    }

    /** Present a place: the status is admitted, or queueing while the user waits. */
    public Answer claim(String sale, String user, String place,
            Consumer<ClaimOptions> options) {
        var chosen = new ClaimOptions();
        options.accept(chosen);
        return call(new Route("POST", "/v1/sales/{sale}/line/claim", false),
            chosen.fields.put("sale", sale).put("user", user).put("place", place));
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

        /** Whether the user waits until the line has all items. */
        public ClaimOptions all(boolean all) {
            fields.put("all", all);
            return this;
        }
    }

    /**
     * Give back the unused ticket of a place, or withdraw its claim.
     * @param user The number of the user, or a name of up to 128 bytes.
     * @param place The signed proof of a join.
     */
    public Answer leave(String sale, String user, String place) {
        return call(new Route("POST", "/v1/sales/{sale}/line/leave", false),
            new Fields().put("sale", sale).put("user", user).put("place", place));
    }
}
