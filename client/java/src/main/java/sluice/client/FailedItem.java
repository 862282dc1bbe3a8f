// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** An item that has caused a refusal. An absent field is null, or an empty list. */
public final class FailedItem extends View {
    FailedItem(Map<?, ?> fields) {
        super(fields);
    }

    /** The number of the item in the request, from 1. */
    public long item() { return numberOrZero("item"); }

    /** The name or the number of its product. */
    public String product() { return text("product"); }

    public Status status() { return constant("status", Status.UNKNOWN); }

    /** The units of the product that the user may take, unless it is unlimited or unknown. */
    public Long free() { return number("free"); }

    /** The most units for one user. */
    public Long limit() { return number("limit"); }

    /** The sold units that can still come back. */
    public Long returnable() { return number("returnable"); }

    /** The product that lacks the units or has the limit, if this item draws on it. */
    public String drawnProduct() { return text("drawn_product"); }

    /**
     * What has too few units for a purchase, such as {@code stock}, {@code quota} or {@code kept}.
     */
    public String binds() { return text("binds"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public FailedItem build() { return new FailedItem(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder item(long value) { return set("item", value); }
        public Builder product(String value) { return set("product", value); }
        public Builder status(Status value) { return set("status", value); }
        public Builder free(long value) { return set("free", Long.toUnsignedString(value)); }
        public Builder limit(long value) { return set("limit", Long.toUnsignedString(value)); }
        public Builder returnable(long value) {
            return set("returnable", Long.toUnsignedString(value));
        }
        public Builder drawnProduct(String value) { return set("drawn_product", value); }
        public Builder binds(String value) { return set("binds", value); }
    }
}
