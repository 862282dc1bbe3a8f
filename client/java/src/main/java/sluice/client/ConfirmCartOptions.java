package sluice.client;

import java.time.Duration;
import java.util.List;

/** The options of {@link Client#confirmCart}. */
public final class ConfirmCartOptions {
    final Fields terms = new Fields();
    String last;

    ConfirmCartOptions() {}

    /** The id of the cart's last hold, if an older release may have made it. */
    public ConfirmCartOptions last(String last) {
        this.last = last;
        return this;
    }

    /** Hashes of a card or an address, with one of each kind. */
    public ConfirmCartOptions keys(List<String> keys) {
        terms.putAll("keys", keys);
        return this;
    }

    /** How long this call is retried. Default: the timeout of the client. */
    public ConfirmCartOptions timeout(Duration time) {
        terms.timeoutMs = ClientOptions.toMs("timeout", time);
        return this;
    }
}
