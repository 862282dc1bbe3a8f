// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** The public state of a drop. An absent field is null, or an empty list. */
public final class DropState extends View {
    DropState(Map<?, ?> fields) {
        super(fields);
    }

    /** The name of the drop. */
    public String drop() { return text("drop"); }

    /**
     * {@code unscheduled}, {@code scheduled}, {@code presale}, {@code open}, {@code paused}, {@code
     * closed} or {@code called_off}.
     */
    public String state() { return text("state"); }

    /** The ledger time. */
    public long timeMs() { return numberOrZero("time_ms"); }

    /** What staff tell buyers about the pause. */
    public String message() { return text("message"); }

    /** The round that runs, from the start of its presale. */
    public Slot current() { return record("current", Slot::new); }

    /** The next round that has a date. */
    public Slot next() { return record("next", Slot::new); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public DropState build() { return new DropState(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder drop(String value) { return set("drop", value); }
        public Builder state(String value) { return set("state", value); }
        public Builder timeMs(long value) { return set("time_ms", Long.toUnsignedString(value)); }
        public Builder message(String value) { return set("message", value); }
        public Builder current(Slot value) { return set("current", value); }
        public Builder next(Slot value) { return set("next", value); }
    }
}
