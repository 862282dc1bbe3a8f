package sluice.client;

import java.security.SecureRandom;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;

/** The options of {@link Client#consume}. */
public final class ConsumeOptions {
    long member = new SecureRandom().nextLong(1, 1L << 53);
    BooleanSupplier stop = () -> false;
    BiConsumer<Long, Long> onGap;
    boolean passesRestores;

    ConsumeOptions() {}

    /** The number of this process in the group, which is positive. Default: a random one. */
    public ConsumeOptions member(long number) {
        member = number;
        return this;
    }

    /** Ends the loop after the present event, once the condition is true. */
    public ConsumeOptions stop(BooleanSupplier condition) {
        stop = Objects.requireNonNull(condition);
        return this;
    }

    /** Gets the first and the last sequence of deleted events. If it returns, the loop continues. */
    public ConsumeOptions onGap(BiConsumer<Long, Long> handler) {
        onGap = Objects.requireNonNull(handler);
        return this;
    }

    /** Goes on where only a restore has left a gap. Its catch-up has listed the sales in that gap. */
    public ConsumeOptions passRestores() {
        passesRestores = true;
        return this;
    }
}
