// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The public state of a waiting room. An absent field is null, or an empty list. */
public final class Line extends View {
    Line(Map<?, ?> fields) {
        super(fields);
    }

    /** The name of the drop. */
    public String sale() { return text("sale"); }

    /** The id of the draw. */
    public long lineId() { return numberOrZero("line_id"); }

    /**
     * What the waiting room is doing: {@code gathering}, {@code awaiting_draw}, {@code admitting},
     * {@code paused}, {@code all_taken}, {@code no_stock} or {@code closed}.
     */
    public String phase() { return text("phase"); }

    /** The ledger time. */
    public long timeMs() { return numberOrZero("time_ms"); }

    /** When the order is drawn. 2^64 - 1 = not scheduled. */
    public long startMs() { return numberOrZero("start_ms"); }

    /** The most users who get a ticket in a minute. */
    public long ratePerMinute() { return numberOrZero("rate_per_minute"); }

    /** The time in which called users must claim their tickets. */
    public long waveMs() { return numberOrZero("wave_ms"); }

    /** The time in which a user must use a ticket. */
    public long ticketMs() { return numberOrZero("ticket_ms"); }

    /** When the early list closes. 0 = at the start. */
    public long earlyUntilMs() { return numberOrZero("early_until_ms"); }

    /** The SHA-256 hash of the ordering key. */
    public String commitment() { return text("commitment"); }

    /** The Merkle root of the early list, after it has closed. */
    public String root() { return text("root"); }

    /** When the early list has closed. 0 = not yet. */
    public long listedMs() { return numberOrZero("listed_ms"); }

    /** The service that publishes the beacon's value. */
    public String beaconSource() { return text("beacon_source"); }

    /** The number of the beacon's value at its source. */
    public Long beaconRound() { return number("beacon_round"); }

    /** When the source publishes the beacon's value. */
    public Long beaconMs() { return number("beacon_ms"); }

    /** The value that the beacon's source has published. */
    public String beaconValue() { return text("beacon_value"); }

    /** The ordering key, from the start on. */
    public String orderingKey() { return text("ordering_key"); }

    /** The HMAC key for the positions of early users, from the start on. */
    public String seed() { return text("seed"); }

    /** The length of the early list, with repeated joins. */
    public long earlyJoins() { return numberOrZero("early_joins"); }

    /** The different users in the early list. An estimate above 1,000. */
    public long crowd() { return numberOrZero("crowd"); }

    /** The joins after the early list has closed. */
    public long lateJoins() { return numberOrZero("late_joins"); }

    /** When the current wave ends. 0 = it has no applicant yet. */
    public long waveEndsMs() { return numberOrZero("wave_ends_ms"); }

    /** The applicants of the current wave. */
    public long applicants() { return numberOrZero("applicants"); }

    /** The valid, unused tickets. */
    public long tickets() { return numberOrZero("tickets"); }

    /** All tickets that the waiting room has issued in this draw. */
    public long issued() { return numberOrZero("issued"); }

    /** The tickets that have held units. */
    public long used() { return numberOrZero("used"); }

    /** The progress of each tier whose users have joined. */
    public List<LineTier> tiers() { return list("tiers", LineTier::new); }

    /** The time for which an absent user keeps the place. */
    public Long absenceMs() { return number("absence_ms"); }

    /** Why the waiting room stands still: {@code paused}, {@code shop_down} or {@code held_up}. */
    public String standstill() { return text("standstill"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Line build() { return new Line(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder sale(String value) { return set("sale", value); }
        public Builder lineId(long value) { return set("line_id", Long.toUnsignedString(value)); }
        public Builder phase(String value) { return set("phase", value); }
        public Builder timeMs(long value) { return set("time_ms", Long.toUnsignedString(value)); }
        public Builder startMs(long value) { return set("start_ms", Long.toUnsignedString(value)); }
        public Builder ratePerMinute(long value) { return set("rate_per_minute", value); }
        public Builder waveMs(long value) { return set("wave_ms", value); }
        public Builder ticketMs(long value) { return set("ticket_ms", value); }
        public Builder earlyUntilMs(long value) {
            return set("early_until_ms", Long.toUnsignedString(value));
        }
        public Builder commitment(String value) { return set("commitment", value); }
        public Builder root(String value) { return set("root", value); }
        public Builder listedMs(long value) { return set("listed_ms", Long.toUnsignedString(value)); }
        public Builder beaconSource(String value) { return set("beacon_source", value); }
        public Builder beaconRound(long value) {
            return set("beacon_round", Long.toUnsignedString(value));
        }
        public Builder beaconMs(long value) { return set("beacon_ms", Long.toUnsignedString(value)); }
        public Builder beaconValue(String value) { return set("beacon_value", value); }
        public Builder orderingKey(String value) { return set("ordering_key", value); }
        public Builder seed(String value) { return set("seed", value); }
        public Builder earlyJoins(long value) { return set("early_joins", value); }
        public Builder crowd(long value) { return set("crowd", value); }
        public Builder lateJoins(long value) { return set("late_joins", value); }
        public Builder waveEndsMs(long value) {
            return set("wave_ends_ms", Long.toUnsignedString(value));
        }
        public Builder applicants(long value) { return set("applicants", value); }
        public Builder tickets(long value) { return set("tickets", value); }
        public Builder issued(long value) { return set("issued", value); }
        public Builder used(long value) { return set("used", value); }
        public Builder tiers(List<LineTier> value) { return set("tiers", value); }
        public Builder absenceMs(long value) { return set("absence_ms", value); }
        public Builder standstill(String value) { return set("standstill", value); }
    }
}
