// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** What has become of the last ticket of a user. An absent field is null, or an empty list. */
public final class Turn extends View {
    Turn(Map<?, ?> fields) {
        super(fields);
    }

    /**
     * {@code none}, {@code ticket}, {@code shopping}, {@code holding}, {@code paid} or {@code
     * over}.
     */
    public String stage() { return text("stage"); }

    /** The end of the ticket, the turn or the hold, or the time of the payment. */
    public Long timeMs() { return number("time_ms"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Turn build() { return new Turn(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder stage(String value) { return set("stage", value); }
        public Builder timeMs(long value) { return set("time_ms", Long.toUnsignedString(value)); }
    }
}
