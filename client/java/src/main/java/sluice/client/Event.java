// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** A committed change. An absent field is null, or an empty list. */
public final class Event extends View {
    Event(Map<?, ?> fields) {
        super(fields);
    }

    /** The sequence of the event. */
    public long sequence() { return numberOrZero("sequence"); }

    /** The log index. */
    public long index() { return numberOrZero("index"); }

    /** The ledger time in UTC. */
    public String time() { return text("time"); }

    /** The ledger time. */
    public long timeMs() { return numberOrZero("time_ms"); }

    /** What has happened. */
    public EventKind kind() { return constant("kind", EventKind.UNKNOWN); }

    /** The name of the product, or its number if it has none. */
    public String product() { return text("product"); }

    /** The name or the number of the user. */
    public String user() { return text("user"); }

    /** The id of an ordered item or of a stock change. The first stock of a product has none. */
    public String id() { return text("id"); }

    /** A number of units. */
    public Long quantity() { return number("quantity"); }

    /** When the hold expires. */
    public Long deadlineMs() { return number("deadline_ms"); }

    /** The code with which the hold was cancelled. */
    public Long reason() { return number("reason"); }

    /**
     * The id of the draw that the user has joined. With {@code cart}, it is not that of a waiting
     * room.
     */
    public Long lineId() { return number("line_id"); }

    /** The note of the order, if it is UTF-8. */
    public String note() { return text("note"); }

    /** The note of the order in base64, if it is not UTF-8. */
    public String noteBase64() { return text("note_base64"); }

    /**
     * {@code shortfall} if a count has not found the units of the cancelled hold, {@code changed}
     * if the next version of its order follows, or {@code released} if the buyer has emptied the
     * cart. In a return, {@code payment_failed} says that the units were never paid, so that no
     * money is due.
     */
    public String cause() { return text("cause"); }

    /** When the count was taken. */
    public Long takenMs() { return number("taken_ms"); }

    /** The held units that the count has not found. */
    public Long shortfall() { return number("shortfall"); }

    /** The number that the ledger has given to a product with a name. */
    public Long productNumber() { return number("product_number"); }

    /** The id of the order, also if its units come back. */
    public String order() { return text("order"); }

    /** The version of this order, unless it is folded. */
    public Long version() { return number("version"); }

    /** The number of this item in its order or return, from 1. */
    public Long item() { return number("item"); }

    /** The items of the order or the return, with the drawn ones. */
    public Long itemCount() { return number("item_count"); }

    /** The sequence of the same event of item 1. Exactly {@code item_count} events share it. */
    public Long firstSequence() { return number("first_sequence"); }

    /** Whether this item has the units on which other items draw. */
    public Boolean drawn() { return flag("drawn"); }

    /** Whether the returned units are not sold again. */
    public Boolean writtenOff() { return flag("written_off"); }

    /** Whether the returned units still count towards the limits of their user. */
    public Boolean keepsLimit() { return flag("keeps_limit"); }

    /** The W3C {@code traceparent} of the request that has caused the event. */
    public String traceparent() { return text("traceparent"); }

    /** Whether the ledger had no record of the returned order, and so could not check its items. */
    public Boolean unverified() { return flag("unverified"); }

    /**
     * What the catch-up after a restore needs to repeat this change, in base64. Keep it as it is.
     */
    public String definition() { return text("definition"); }

    /**
     * {@code exchange} or {@code transfer}, if this return or sale is a part of one. No money is
     * due for it, and after a transfer nothing must be shipped.
     */
    public String partOf() { return text("part_of"); }

    /** The buyer keys of the order. */
    public List<String> keys() { return texts("keys"); }

    /**
     * The periods in which the order counts towards limits that renew. The catch-up after a restore
     * needs them.
     */
    public String periods() { return text("periods"); }

    /**
     * The name or the number of a user whom the shop has asked to forget. Erase the name, the notes
     * and the keys in the earlier orders of this user.
     */
    public String forgottenUser() { return text("forgotten_user"); }

    /** The drop that has sold these units. */
    public String drop() { return text("drop"); }

    /** The regular start of its time slot, or the start of its trial. */
    public Long slotMs() { return number("slot_ms"); }

    /** Whether staff have only tried the drop. Do not ship such an order. */
    public Boolean trial() { return flag("trial"); }

    /** The reference of the hold. In a sale, a return or a refund, the one that was paid. */
    public String reference() { return text("reference"); }

    /** The provider's id of the payment. */
    public String payment() { return text("payment"); }

    /** Why this payment has bought nothing. Give the money back. */
    public String refund() { return text("refund"); }

    /**
     * Why staff have placed the order past the rules for buyers. Sluice knows no payment for it.
     */
    public String staffReason() { return text("staff_reason"); }

    /** The name of a cart that waits, or has stopped waiting. */
    public String cart() { return text("cart"); }

    /** What has happened to this cart, such as {@code entered}, {@code offered} or {@code lost}. */
    public String step() { return text("step"); }

    /** The failed deliveries of the event. */
    public long attempts() { return numberOrZero("attempts"); }

    /** Whether this is a dead letter that is delivered again. */
    public boolean redriven() { return isSet("redriven"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Event build() { return new Event(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder sequence(long value) { return set("sequence", Long.toUnsignedString(value)); }
        public Builder index(long value) { return set("index", Long.toUnsignedString(value)); }
        public Builder time(String value) { return set("time", value); }
        public Builder timeMs(long value) { return set("time_ms", Long.toUnsignedString(value)); }
        public Builder kind(EventKind value) { return set("kind", value); }
        public Builder product(String value) { return set("product", value); }
        public Builder user(String value) { return set("user", value); }
        public Builder id(String value) { return set("id", value); }
        public Builder quantity(long value) { return set("quantity", Long.toUnsignedString(value)); }
        public Builder deadlineMs(long value) {
            return set("deadline_ms", Long.toUnsignedString(value));
        }
        public Builder reason(long value) { return set("reason", value); }
        public Builder lineId(long value) { return set("line_id", Long.toUnsignedString(value)); }
        public Builder note(String value) { return set("note", value); }
        public Builder noteBase64(String value) { return set("note_base64", value); }
        public Builder cause(String value) { return set("cause", value); }
        public Builder takenMs(long value) { return set("taken_ms", Long.toUnsignedString(value)); }
        public Builder shortfall(long value) {
            return set("shortfall", Long.toUnsignedString(value));
        }
        public Builder productNumber(long value) {
            return set("product_number", Long.toUnsignedString(value));
        }
        public Builder order(String value) { return set("order", value); }
        public Builder version(long value) { return set("version", value); }
        public Builder item(long value) { return set("item", value); }
        public Builder itemCount(long value) { return set("item_count", value); }
        public Builder firstSequence(long value) {
            return set("first_sequence", Long.toUnsignedString(value));
        }
        public Builder drawn(boolean value) { return set("drawn", value); }
        public Builder writtenOff(boolean value) { return set("written_off", value); }
        public Builder keepsLimit(boolean value) { return set("keeps_limit", value); }
        public Builder traceparent(String value) { return set("traceparent", value); }
        public Builder unverified(boolean value) { return set("unverified", value); }
        public Builder definition(String value) { return set("definition", value); }
        public Builder partOf(String value) { return set("part_of", value); }
        public Builder keys(List<String> value) { return set("keys", value); }
        public Builder periods(String value) { return set("periods", value); }
        public Builder forgottenUser(String value) { return set("forgotten_user", value); }
        public Builder drop(String value) { return set("drop", value); }
        public Builder slotMs(long value) { return set("slot_ms", Long.toUnsignedString(value)); }
        public Builder trial(boolean value) { return set("trial", value); }
        public Builder reference(String value) { return set("reference", value); }
        public Builder payment(String value) { return set("payment", value); }
        public Builder refund(String value) { return set("refund", value); }
        public Builder staffReason(String value) { return set("staff_reason", value); }
        public Builder cart(String value) { return set("cart", value); }
        public Builder step(String value) { return set("step", value); }
        public Builder attempts(long value) { return set("attempts", value); }
        public Builder redriven(boolean value) { return set("redriven", value); }
    }
}
