// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * The units of another product that each unit of a product takes. An absent field is null, or an
 * empty list.
 */
public final class Draw extends View {
    Draw(Map<?, ?> fields) {
        super(fields);
    }

    /** The name or the number of the product. */
    public String product() { return text("product"); }

    /** The units that each unit of the other product takes. */
    public long quantity() { return numberOrZero("quantity"); }

    /** Its units that can be held. 2^40 if the stock is unlimited. */
    public long free() { return numberOrZero("free"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Draw build() { return new Draw(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder product(String value) { return set("product", value); }
        public Builder quantity(long value) { return set("quantity", value); }
        public Builder free(long value) { return set("free", Long.toUnsignedString(value)); }
    }
}
