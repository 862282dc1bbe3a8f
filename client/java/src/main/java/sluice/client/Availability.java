// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * The units and the terms that a new order of a product meets. An absent field is null, or an empty
 * list.
 */
public final class Availability extends View {
    Availability(Map<?, ?> fields) {
        super(fields);
    }

    /** The free units that its quota and its draws allow. 2^40 if nothing limits them. */
    public long available() { return numberOrZero("available"); }

    /** Those that users without a tier can hold now. 0 unless the state is {@code open}. */
    public Long forPublic() { return number("for_public"); }

    /** The units that can still become available, such as those in holds. */
    public Long held() { return number("held"); }

    /**
     * Whether a hold needs a ticket. Only {@code available} has it, while {@code for_public} is not
     * 0.
     */
    public Boolean needsTicket() { return flag("needs_ticket"); }

    /**
     * For these users: {@code unscheduled}, {@code scheduled}, {@code open}, {@code paused} or
     * {@code closed}.
     */
    public String state() { return text("state"); }

    /** When selling starts for them, if it is scheduled. */
    public Long opensMs() { return number("opens_ms"); }

    /** When selling ends. 0 = never. */
    public Long closesMs() { return number("closes_ms"); }

    /** The most units for one of them. 0 = only {@code sale_limit} applies. */
    public Long perUserLimit() { return number("per_user_limit"); }

    /** The most units that one user may have of all products of its drop. 0 = no limit. */
    public Long saleLimit() { return number("sale_limit"); }

    /** The drop whose terms these are. */
    public String drop() { return text("drop"); }

    /** Otherwise its stored sale, if it has one. */
    public String sale() { return text("sale"); }

    /** The drop, if it sells through a waiting room. Only {@code available} has it. */
    public String room() { return text("room"); }

    /** How long a turn lasts, if this room gives turns. */
    public Long turnMs() { return number("turn_ms"); }

    /** What an item meets that asks for the deal, if one runs or is still to come. */
    public DealOffer deal() { return record("deal", DealOffer::new); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Availability build() { return new Availability(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder available(long value) {
            return set("available", Long.toUnsignedString(value));
        }
        public Builder forPublic(long value) {
            return set("for_public", Long.toUnsignedString(value));
        }
        public Builder held(long value) { return set("held", Long.toUnsignedString(value)); }
        public Builder needsTicket(boolean value) { return set("needs_ticket", value); }
        public Builder state(String value) { return set("state", value); }
        public Builder opensMs(long value) { return set("opens_ms", Long.toUnsignedString(value)); }
        public Builder closesMs(long value) { return set("closes_ms", Long.toUnsignedString(value)); }
        public Builder perUserLimit(long value) { return set("per_user_limit", value); }
        public Builder saleLimit(long value) { return set("sale_limit", value); }
        public Builder drop(String value) { return set("drop", value); }
        public Builder sale(String value) { return set("sale", value); }
        public Builder room(String value) { return set("room", value); }
        public Builder turnMs(long value) { return set("turn_ms", value); }
        public Builder deal(DealOffer value) { return set("deal", value); }
    }
}
