// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The events that a member of a consumer group acknowledges together. An absent field is null, or
 * an empty list.
 */
public final class EventBatch extends View {
    EventBatch(Map<?, ?> fields) {
        super(fields);
    }

    /** Identifies the batch. */
    public String receipt() { return text("receipt"); }

    /** The events, in the order of their sequences. */
    public List<Event> events() { return list("events", Event::new); }

    /** The first sequence that may be lost. */
    public Long gapFrom() { return number("gap_from"); }

    /** The last sequence that may be lost. */
    public Long gapTo() { return number("gap_to"); }

    /** True if only a restore has left this gap. Its catch-up has listed the sales in it. */
    public Boolean gapOfRestore() { return flag("gap_of_restore"); }

    public Status status() { return constant("status", Status.UNKNOWN); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public EventBatch build() { return new EventBatch(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder receipt(String value) { return set("receipt", value); }
        public Builder events(List<Event> value) { return set("events", value); }
        public Builder gapFrom(long value) { return set("gap_from", Long.toUnsignedString(value)); }
        public Builder gapTo(long value) { return set("gap_to", Long.toUnsignedString(value)); }
        public Builder gapOfRestore(boolean value) { return set("gap_of_restore", value); }
        public Builder status(Status value) { return set("status", value); }
    }
}
