// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * How far a waiting room has called the users of one tier. An absent field is null, or an empty
 * list.
 */
public final class LineTier extends View {
    LineTier(Map<?, ?> fields) {
        super(fields);
    }

    /** The tier. 0 = users without a tier. */
    public long tier() { return numberOrZero("tier"); }

    /** The waiting room has passed all positions below this one. */
    public long passedBelow() { return numberOrZero("passed_below"); }

    /** Users with a position below this one should claim now. */
    public long calledBelow() { return numberOrZero("called_below"); }

    /** The units for this tier that are not promised yet. */
    public long spareUnits() { return numberOrZero("spare_units"); }

    /** The recent tickets for each million passed places. */
    public long turnoutPpm() { return numberOrZero("turnout_ppm"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public LineTier build() { return new LineTier(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder tier(long value) { return set("tier", value); }
        public Builder passedBelow(long value) { return set("passed_below", value); }
        public Builder calledBelow(long value) { return set("called_below", value); }
        public Builder spareUnits(long value) { return set("spare_units", value); }
        public Builder turnoutPpm(long value) { return set("turnout_ppm", value); }
    }
}
