// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The times, the rates and the ticket keys of a drop. An absent field is null, or an empty list.
 */
public final class Sale extends View {
    Sale(Map<?, ?> fields) {
        super(fields);
    }

    /** The name of the drop. */
    public String sale() { return text("sale"); }

    /** When selling starts. 2^64 - 1 = not scheduled. */
    public long opensMs() { return numberOrZero("opens_ms"); }

    /** When selling ends. 0 = never. */
    public long closesMs() { return numberOrZero("closes_ms"); }

    /** Whether each hold needs a ticket. */
    public boolean requiresTicket() { return isSet("requires_ticket"); }

    /** The limit for each user. */
    public Rate userRate() { return record("user_rate", Rate::new); }

    /** The limit for all users. */
    public Rate saleRate() { return record("sale_rate", Rate::new); }

    /** The number of products. */
    public long productCount() { return numberOrZero("product_count"); }

    /** The ticket keys. */
    public List<SaleKey> keys() { return list("keys", SaleKey::new); }

    /** The ledger time. */
    public long timeMs() { return numberOrZero("time_ms"); }

    /** The most units that one user may have of all its products. 0 = no limit. */
    public long perUserLimit() { return numberOrZero("per_user_limit"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Sale build() { return new Sale(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder sale(String value) { return set("sale", value); }
        public Builder opensMs(long value) { return set("opens_ms", Long.toUnsignedString(value)); }
        public Builder closesMs(long value) { return set("closes_ms", Long.toUnsignedString(value)); }
        public Builder requiresTicket(boolean value) { return set("requires_ticket", value); }
        public Builder userRate(Rate value) { return set("user_rate", value); }
        public Builder saleRate(Rate value) { return set("sale_rate", value); }
        public Builder productCount(long value) { return set("product_count", value); }
        public Builder keys(List<SaleKey> value) { return set("keys", value); }
        public Builder timeMs(long value) { return set("time_ms", Long.toUnsignedString(value)); }
        public Builder perUserLimit(long value) { return set("per_user_limit", value); }
    }
}
