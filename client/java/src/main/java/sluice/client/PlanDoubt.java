// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * A reason to think that the file of a drop has a mistake. An absent field is null, or an empty
 * list.
 */
public final class PlanDoubt extends View {
    PlanDoubt(Map<?, ?> fields) {
        super(fields);
    }

    /** Its kind, such as {@code undated} or {@code loss}. */
    public String code() { return text("code"); }

    /** What may be wrong, and what answers it. */
    public String text() { return text("text"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public PlanDoubt build() { return new PlanDoubt(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder code(String value) { return set("code", value); }
        public Builder text(String value) { return set("text", value); }
    }
}
