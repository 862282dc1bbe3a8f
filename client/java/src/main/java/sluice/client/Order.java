// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** An order with all its items. An absent field is null, or an empty list. */
public final class Order extends View {
    Order(Map<?, ?> fields) {
        super(fields);
    }

    /** The ordered items, and then the drawn ones. */
    public List<OrderItem> items() { return list("items", OrderItem::new); }

    public Status status() { return constant("status", Status.UNKNOWN); }

    /** The sequence of the event. 0 = nothing had to change. */
    public long sequence() { return numberOrZero("sequence"); }

    /** The name or the number of the user. */
    public String user() { return text("user"); }

    /**
     * Whether no payment, cancel or expiry can change the status. If not, cancel before a refund.
     */
    public boolean isFinal() { return isSet("final"); }

    /** The id of the order to which this item, this return or this cart belongs. */
    public String order() { return text("order"); }

    /** The version of the order: 1, or that of its last change. */
    public long version() { return numberOrZero("version"); }

    /** When the hold expires. */
    public Long deadlineMs() { return number("deadline_ms"); }

    /** A code that your application defines. */
    public Long reason() { return number("reason"); }

    /** The note of the order, if it is UTF-8. */
    public String note() { return text("note"); }

    /** The note of the order in base64, if it is not UTF-8. */
    public String noteBase64() { return text("note_base64"); }

    /**
     * Why a hold was cancelled, or why the answer to a payment is {@code refund} or {@code
     * unknown}.
     */
    public String cause() { return text("cause"); }

    /** The buyer keys of the order. */
    public List<String> keys() { return texts("keys"); }

    /** The drop that has sold the units. */
    public String drop() { return text("drop"); }

    /** The regular start of its time slot, or the start of its trial. */
    public Long slotMs() { return number("slot_ms"); }

    /** Whether staff have only tried the drop. */
    public Boolean trial() { return flag("trial"); }

    /** What a payment for this hold must name. In a sold order, what its payment has named. */
    public String reference() { return text("reference"); }

    /** The provider's id of the payment. */
    public String payment() { return text("payment"); }

    /**
     * What has become of the payment: {@code sold}, {@code returned}, {@code failed}, or {@code
     * under_way} if it is slow.
     */
    public String paymentState() { return text("payment_state"); }

    /** Why staff have placed the order past the rules for buyers. */
    public String staffReason() { return text("staff_reason"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Order build() { return new Order(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder items(List<OrderItem> value) { return set("items", value); }
        public Builder status(Status value) { return set("status", value); }
        public Builder sequence(long value) { return set("sequence", Long.toUnsignedString(value)); }
        public Builder user(String value) { return set("user", value); }
        public Builder isFinal(boolean value) { return set("final", value); }
        public Builder order(String value) { return set("order", value); }
        public Builder version(long value) { return set("version", value); }
        public Builder deadlineMs(long value) {
            return set("deadline_ms", Long.toUnsignedString(value));
        }
        public Builder reason(long value) { return set("reason", value); }
        public Builder note(String value) { return set("note", value); }
        public Builder noteBase64(String value) { return set("note_base64", value); }
        public Builder cause(String value) { return set("cause", value); }
        public Builder keys(List<String> value) { return set("keys", value); }
        public Builder drop(String value) { return set("drop", value); }
        public Builder slotMs(long value) { return set("slot_ms", Long.toUnsignedString(value)); }
        public Builder trial(boolean value) { return set("trial", value); }
        public Builder reference(String value) { return set("reference", value); }
        public Builder payment(String value) { return set("payment", value); }
        public Builder paymentState(String value) { return set("payment_state", value); }
        public Builder staffReason(String value) { return set("staff_reason", value); }
    }
}
