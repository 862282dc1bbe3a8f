// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** The stock and the terms of a product. An absent field is null, or an empty list. */
public final class Product extends View {
    Product(Map<?, ?> fields) {
        super(fields);
    }

    /** The name of the product, or its number if it has none. */
    public String product() { return text("product"); }

    /** All units: free, held and sold. */
    public long stock() { return numberOrZero("stock"); }

    /** The units that can be held. 2^40 if the stock is unlimited. */
    public long free() { return numberOrZero("free"); }

    /** The units in holds. */
    public long held() { return numberOrZero("held"); }

    /** The sold units that have not come back. */
    public long sold() { return numberOrZero("sold"); }

    /** Whether the stock has no limit. */
    public boolean unlimited() { return isSet("unlimited"); }

    /** The most units for one user. 0 = only {@code sale_limit} applies. */
    public long perUserLimit() { return numberOrZero("per_user_limit"); }

    /** How long a hold lasts. */
    public long holdMs() { return numberOrZero("hold_ms"); }

    /** When selling starts. */
    public long opensMs() { return numberOrZero("opens_ms"); }

    /** When selling ends. 0 = never. */
    public long closesMs() { return numberOrZero("closes_ms"); }

    /** Whether the product can never be restocked. */
    public boolean sealed() { return isSet("sealed"); }

    /** Whether the product can never change again. */
    public boolean retired() { return isSet("retired"); }

    /** Whether a new hold can be sold after it has expired. */
    public boolean lateConfirms() { return isSet("late_confirms"); }

    /** When the first held unit can return. 0 = never. */
    public long earliestReturnMs() { return numberOrZero("earliest_return_ms"); }

    /** The longest time from the start of a hold to its deadline. */
    public long holdAgeMsMax() { return numberOrZero("hold_age_ms_max"); }

    /** The held units that the last count has not found. Units that return pay it first. */
    public long shortfall() { return numberOrZero("shortfall"); }

    /** When the last count was taken. 0 = never. */
    public long countedMs() { return numberOrZero("counted_ms"); }

    /** The number that the ledger has given to a product with a name. */
    public Long productNumber() { return number("product_number"); }

    /** The sold units that have come back. */
    public long returned() { return numberOrZero("returned"); }

    /** The number of products on which it draws. They may allow fewer units than {@code free}. */
    public long drawCount() { return numberOrZero("draw_count"); }

    /** The most units that one user may have of all products of its stored sale. 0 = no limit. */
    public long saleLimit() { return numberOrZero("sale_limit"); }

    /**
     * What a new order meets instead, while a drop offers the product or its stored sale is paused.
     */
    public Availability offer() { return record("offer", Availability::new); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Product build() { return new Product(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder product(String value) { return set("product", value); }
        public Builder stock(long value) { return set("stock", Long.toUnsignedString(value)); }
        public Builder free(long value) { return set("free", Long.toUnsignedString(value)); }
        public Builder held(long value) { return set("held", Long.toUnsignedString(value)); }
        public Builder sold(long value) { return set("sold", Long.toUnsignedString(value)); }
        public Builder unlimited(boolean value) { return set("unlimited", value); }
        public Builder perUserLimit(long value) { return set("per_user_limit", value); }
        public Builder holdMs(long value) { return set("hold_ms", value); }
        public Builder opensMs(long value) { return set("opens_ms", Long.toUnsignedString(value)); }
        public Builder closesMs(long value) { return set("closes_ms", Long.toUnsignedString(value)); }
        public Builder sealed(boolean value) { return set("sealed", value); }
        public Builder retired(boolean value) { return set("retired", value); }
        public Builder lateConfirms(boolean value) { return set("late_confirms", value); }
        public Builder earliestReturnMs(long value) {
            return set("earliest_return_ms", Long.toUnsignedString(value));
        }
        public Builder holdAgeMsMax(long value) { return set("hold_age_ms_max", value); }
        public Builder shortfall(long value) {
            return set("shortfall", Long.toUnsignedString(value));
        }
        public Builder countedMs(long value) {
            return set("counted_ms", Long.toUnsignedString(value));
        }
        public Builder productNumber(long value) {
            return set("product_number", Long.toUnsignedString(value));
        }
        public Builder returned(long value) { return set("returned", Long.toUnsignedString(value)); }
        public Builder drawCount(long value) { return set("draw_count", value); }
        public Builder saleLimit(long value) { return set("sale_limit", value); }
        public Builder offer(Availability value) { return set("offer", value); }
    }
}
