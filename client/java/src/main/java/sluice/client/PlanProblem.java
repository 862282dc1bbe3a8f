// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** An error or a hint of the check of a drop. An absent field is null, or an empty list. */
public final class PlanProblem extends View {
    PlanProblem(Map<?, ?> fields) {
        super(fields);
    }

    /** Its name for programs. */
    public String code() { return text("code"); }

    /** Whether it makes the drop not ready. */
    public boolean isError() { return isSet("is_error"); }

    /** What is wrong, and what to do. */
    public String message() { return text("message"); }

    /** The products that it concerns. */
    public List<String> products() { return texts("products"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public PlanProblem build() { return new PlanProblem(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder code(String value) { return set("code", value); }
        public Builder isError(boolean value) { return set("is_error", value); }
        public Builder message(String value) { return set("message", value); }
        public Builder products(List<String> value) { return set("products", value); }
    }
}
