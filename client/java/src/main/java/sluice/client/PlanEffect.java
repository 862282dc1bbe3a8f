// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * What a plan does to the stock or to the sales, with totals. An absent field is null, or an empty
 * list.
 */
public final class PlanEffect extends View {
    PlanEffect(Map<?, ?> fields) {
        super(fields);
    }

    /**
     * {@code written_off}, {@code added}, {@code sold_out}, {@code kept}, {@code off_sale}, {@code
     * only_quota}, {@code beyond_quota} or {@code entries_shut}.
     */
    public String code() { return text("code"); }

    /** The sentence. */
    public String text() { return text("text"); }

    /** The number of products that it concerns. */
    public long productCount() { return numberOrZero("product_count"); }

    /** The units that it concerns. */
    public long units() { return numberOrZero("units"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public PlanEffect build() { return new PlanEffect(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder code(String value) { return set("code", value); }
        public Builder text(String value) { return set("text", value); }
        public Builder productCount(long value) {
            return set("product_count", Long.toUnsignedString(value));
        }
        public Builder units(long value) { return set("units", Long.toUnsignedString(value)); }
    }
}
