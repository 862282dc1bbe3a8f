// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** A text about one part of a drop. An absent field is null, or an empty list. */
public final class PlanRemark extends View {
    PlanRemark(Map<?, ?> fields) {
        super(fields);
    }

    /**
     * {@code drop}, {@code waiting_room}, {@code waiting_list}, {@code stock_file}, {@code product}
     * or {@code group}.
     */
    public String subject() { return text("subject"); }

    /** The name of the product or of the group. */
    public String name() { return text("name"); }

    /** It follows the name of its subject. */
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
        public PlanRemark build() { return new PlanRemark(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder subject(String value) { return set("subject", value); }
        public Builder name(String value) { return set("name", value); }
        public Builder text(String value) { return set("text", value); }
    }
}
