// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** An item of an order. An absent field is null, or an empty list. */
public final class OrderItem extends View {
    OrderItem(Map<?, ?> fields) {
        super(fields);
    }

    /** The name or the number of the product. */
    public String product() { return text("product"); }

    /** Its units in the order. */
    public long quantity() { return numberOrZero("quantity"); }

    /** Those that have come back. */
    public long returned() { return numberOrZero("returned"); }

    /** Whether other items draw on these units. Leave it out of a return. */
    public boolean drawn() { return isSet("drawn"); }

    /** The drop that has sold the units. */
    public String drop() { return text("drop"); }

    /** The regular start of its time slot, or the start of its trial. */
    public Long slotMs() { return number("slot_ms"); }

    /** Whether staff have only tried the drop. */
    public Boolean trial() { return flag("trial"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public OrderItem build() { return new OrderItem(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder product(String value) { return set("product", value); }
        public Builder quantity(long value) { return set("quantity", value); }
        public Builder returned(long value) { return set("returned", Long.toUnsignedString(value)); }
        public Builder drawn(boolean value) { return set("drawn", value); }
        public Builder drop(String value) { return set("drop", value); }
        public Builder slotMs(long value) { return set("slot_ms", Long.toUnsignedString(value)); }
        public Builder trial(boolean value) { return set("trial", value); }
    }
}
