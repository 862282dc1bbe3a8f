// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** How the returns of a product are checked. An absent field is null, or an empty list. */
public final class ReturnTerms extends View {
    ReturnTerms(Map<?, ?> fields) {
        super(fields);
    }

    /** How long after its sale the return of an order is checked against it. */
    public long periodMs() { return numberOrZero("period_ms"); }

    /** Whether units can come back although their order is forgotten. */
    public boolean allowUnverified() { return isSet("allow_unverified"); }

    /** The sold units whose orders the ledger remembers. */
    public long verifiable() { return numberOrZero("verifiable"); }

    /** The other sold units. Unverified returns can bring back at most this many. */
    public long unverifiable() { return numberOrZero("unverifiable"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public ReturnTerms build() { return new ReturnTerms(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder periodMs(long value) { return set("period_ms", Long.toUnsignedString(value)); }
        public Builder allowUnverified(boolean value) { return set("allow_unverified", value); }
        public Builder verifiable(long value) {
            return set("verifiable", Long.toUnsignedString(value));
        }
        public Builder unverifiable(long value) {
            return set("unverifiable", Long.toUnsignedString(value));
        }
    }
}
