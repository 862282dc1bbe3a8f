// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** An ordered item in a list. An absent field is null, or an empty list. */
public final class Reservation extends View {
    Reservation(Map<?, ?> fields) {
        super(fields);
    }

    /** The id of the item: a text, or 32 hexadecimal digits. */
    public String id() { return text("id"); }

    /** The sequence of the event. 0 = nothing had to change. */
    public Long sequence() { return number("sequence"); }

    /** When the hold expires. */
    public Long deadlineMs() { return number("deadline_ms"); }

    /** Whether an earlier request has got this outcome. */
    public Boolean repeated() { return flag("repeated"); }

    /** The status of the earlier refusal. */
    public String refusal() { return text("refusal"); }

    /** A code that your application defines. */
    public Long reason() { return number("reason"); }

    /** The name or the number of the product. */
    public String product() { return text("product"); }

    /** The name or the number of the user. */
    public String user() { return text("user"); }

    /** A number of units. */
    public Long quantity() { return number("quantity"); }

    /**
     * Whether no payment, cancel or expiry can change the status. If not, cancel before a refund.
     */
    public Boolean isFinal() { return flag("final"); }

    /** What has happened and what to do, for people. */
    public String detail() { return text("detail"); }

    /** The note of the order, if it is UTF-8. */
    public String note() { return text("note"); }

    /** The note of the order in base64, if it is not UTF-8. */
    public String noteBase64() { return text("note_base64"); }

    /**
     * Why a hold was cancelled, or why the answer to a payment is {@code refund} or {@code
     * unknown}.
     */
    public String cause() { return text("cause"); }

    /** The id of the order to which this item, this return or this cart belongs. */
    public String order() { return text("order"); }

    /** The number of this item in its order, from 1. */
    public Long item() { return number("item"); }

    /** The items of the order, with the drawn ones. */
    public Long itemCount() { return number("item_count"); }

    /** Whether other items of the order draw on these units. */
    public Boolean drawn() { return flag("drawn"); }

    /** The version of the order: 1, or that of its last change. */
    public Long version() { return number("version"); }

    /** The sold units that can still come back. */
    public Long returnable() { return number("returnable"); }

    /** The units that have come back. */
    public Long returned() { return number("returned"); }

    /** True if the ledger had no record of the returned order, and so could not check its items. */
    public Boolean unverified() { return flag("unverified"); }

    /** The buyer keys of the order. */
    public List<String> keys() { return texts("keys"); }

    /** True if space was short, so that an order with this id may have been forgotten early. */
    public Boolean forgottenEarly() { return flag("forgotten_early"); }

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

    /** Why staff have placed the order past the rules for buyers. */
    public String staffReason() { return text("staff_reason"); }

    /**
     * What has become of the payment: {@code sold}, {@code returned}, {@code failed}, or {@code
     * under_way} if it is slow.
     */
    public String paymentState() { return text("payment_state"); }

    /** When its hold has ended. 0 = not yet. */
    public long endedMs() { return numberOrZero("ended_ms"); }

    /** The number that the ledger has given to a product with a name. */
    public Long productNumber() { return number("product_number"); }

    public Status status() { return constant("status", Status.UNKNOWN); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Reservation build() { return new Reservation(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder id(String value) { return set("id", value); }
        public Builder sequence(long value) { return set("sequence", Long.toUnsignedString(value)); }
        public Builder deadlineMs(long value) {
            return set("deadline_ms", Long.toUnsignedString(value));
        }
        public Builder repeated(boolean value) { return set("repeated", value); }
        public Builder refusal(String value) { return set("refusal", value); }
        public Builder reason(long value) { return set("reason", value); }
        public Builder product(String value) { return set("product", value); }
        public Builder user(String value) { return set("user", value); }
        public Builder quantity(long value) { return set("quantity", value); }
        public Builder isFinal(boolean value) { return set("final", value); }
        public Builder detail(String value) { return set("detail", value); }
        public Builder note(String value) { return set("note", value); }
        public Builder noteBase64(String value) { return set("note_base64", value); }
        public Builder cause(String value) { return set("cause", value); }
        public Builder order(String value) { return set("order", value); }
        public Builder item(long value) { return set("item", value); }
        public Builder itemCount(long value) { return set("item_count", value); }
        public Builder drawn(boolean value) { return set("drawn", value); }
        public Builder version(long value) { return set("version", value); }
        public Builder returnable(long value) {
            return set("returnable", Long.toUnsignedString(value));
        }
        public Builder returned(long value) { return set("returned", Long.toUnsignedString(value)); }
        public Builder unverified(boolean value) { return set("unverified", value); }
        public Builder keys(List<String> value) { return set("keys", value); }
        public Builder forgottenEarly(boolean value) { return set("forgotten_early", value); }
        public Builder drop(String value) { return set("drop", value); }
        public Builder slotMs(long value) { return set("slot_ms", Long.toUnsignedString(value)); }
        public Builder trial(boolean value) { return set("trial", value); }
        public Builder reference(String value) { return set("reference", value); }
        public Builder payment(String value) { return set("payment", value); }
        public Builder staffReason(String value) { return set("staff_reason", value); }
        public Builder paymentState(String value) { return set("payment_state", value); }
        public Builder endedMs(long value) { return set("ended_ms", Long.toUnsignedString(value)); }
        public Builder productNumber(long value) {
            return set("product_number", Long.toUnsignedString(value));
        }
        public Builder status(Status value) { return set("status", value); }
    }
}
