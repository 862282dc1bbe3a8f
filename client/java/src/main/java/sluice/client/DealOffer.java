// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;

/** The running or next deal of a product. An absent field is null, or an empty list. */
public final class DealOffer extends View {
    DealOffer(Map<?, ?> fields) {
        super(fields);
    }

    /** The drop that offers it. */
    public String drop() { return text("drop"); }

    /** The regular start of its time slot. */
    public Long slotMs() { return number("slot_ms"); }

    /** The free units that its quotas and the stock allow. 2^40 if nothing limits them. */
    public long left() { return numberOrZero("left"); }

    /** The units that can still become free, such as those in holds. */
    public long held() { return numberOrZero("held"); }

    /** The quota of the product, or that of the whole drop if it is lower. */
    public Long quota() { return number("quota"); }

    /** The most units for one user. */
    public Long limit() { return number("limit"); }

    /** When it opens, if it is scheduled. */
    public Long opensMs() { return number("opens_ms"); }

    /** When it closes. */
    public Long closesMs() { return number("closes_ms"); }

    /** The opening of the first slot that has not opened yet. */
    public Long nextSlotMs() { return number("next_slot_ms"); }

    /** Whether it is within its times, and not paused. It can still be sold out. */
    public boolean open() { return isSet("open"); }

    /** Whether staff have paused it. */
    public boolean paused() { return isSet("paused"); }

    /** Whether the product also sells on its own terms, so that an item must ask for the deal. */
    public boolean usualOrders() { return isSet("usual_orders"); }

    /** Whether a hold needs a ticket for it. */
    public boolean needsTicket() { return isSet("needs_ticket"); }

    /** The drop, if its waiting room gives these tickets. */
    public String room() { return text("room"); }

    /** How long a turn lasts, if this room gives turns. */
    public Long turnMs() { return number("turn_ms"); }

    /** True if its drop lets carts wait. */
    public Boolean waitingList() { return flag("waiting_list"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public DealOffer build() { return new DealOffer(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder drop(String value) { return set("drop", value); }
        public Builder slotMs(long value) { return set("slot_ms", Long.toUnsignedString(value)); }
        public Builder left(long value) { return set("left", Long.toUnsignedString(value)); }
        public Builder held(long value) { return set("held", Long.toUnsignedString(value)); }
        public Builder quota(long value) { return set("quota", Long.toUnsignedString(value)); }
        public Builder limit(long value) { return set("limit", value); }
        public Builder opensMs(long value) { return set("opens_ms", Long.toUnsignedString(value)); }
        public Builder closesMs(long value) { return set("closes_ms", Long.toUnsignedString(value)); }
        public Builder nextSlotMs(long value) {
            return set("next_slot_ms", Long.toUnsignedString(value));
        }
        public Builder open(boolean value) { return set("open", value); }
        public Builder paused(boolean value) { return set("paused", value); }
        public Builder usualOrders(boolean value) { return set("usual_orders", value); }
        public Builder needsTicket(boolean value) { return set("needs_ticket", value); }
        public Builder room(String value) { return set("room", value); }
        public Builder turnMs(long value) { return set("turn_ms", value); }
        public Builder waitingList(boolean value) { return set("waiting_list", value); }
    }
}
