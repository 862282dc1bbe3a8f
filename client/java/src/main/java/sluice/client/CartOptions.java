package sluice.client;

import java.time.Duration;
import java.util.List;

/** The options of {@link Client#holdCart}. */
public final class CartOptions {
    final Fields terms = new Fields();
    String ticket;
    String last;

    CartOptions() {}

    /** The ticket from a door, or null. It may still name the visitor. */
    public CartOptions ticket(String ticket) {
        this.ticket = ticket;
        return this;
    }

    /** The id of the cart's last hold, if an older release may have made it. */
    public CartOptions last(String last) {
        this.last = last;
        return this;
    }

    /** A number from 1 that you raise with each edit. Default: the clock decides. */
    public CartOptions revision(long revision) {
        terms.put("revision", revision);
        return this;
    }

    /** How long a new hold lasts. Default: the shortest hold time of the products. */
    public CartOptions holdMs(long holdMs) {
        terms.put("hold_ms", holdMs);
        return this;
    }

    /** Up to 256 bytes that each event of the hold has. */
    public CartOptions note(String note) {
        terms.put("note", note);
        return this;
    }

    /** Hashes of a card or an address, with one of each kind. */
    public CartOptions keys(List<String> keys) {
        terms.putAll("keys", keys);
        return this;
    }

    /** How long each request of this call is retried. Default: the timeout of the client. */
    public CartOptions timeout(Duration time) {
        terms.timeoutMs = ClientOptions.toMs("timeout", time);
        return this;
    }
}
