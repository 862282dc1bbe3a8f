package sluice.client;

/**
 * The time that a call or a part of it has.
 *
 * @param timeoutMs the whole timeout, of which a part may have passed
 */
record Terms(long deadline, long timeoutMs, Caller caller) {
    static Terms fromNow(long timeoutMs, long waitMs, Caller caller) {
        return new Terms(Clock.nowMs() + timeoutMs + waitMs, timeoutMs, caller);
    }

    long leftMs() {
        return deadline - Clock.nowMs();
    }
}
