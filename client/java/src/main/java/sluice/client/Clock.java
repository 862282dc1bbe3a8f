package sluice.client;

/** The monotonic clock, and waiting on it. */
final class Clock {
    private Clock() {}

    static long nowMs() {
        return System.nanoTime() / 1_000_000;
    }

    /** An interrupt ends the sleep, and stays set. */
    static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException interrupt) {
            Thread.currentThread().interrupt();
        }
    }
}
