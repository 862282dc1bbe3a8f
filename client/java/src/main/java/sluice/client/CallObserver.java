package sluice.client;

import java.util.function.BiConsumer;

/** Watches the calls of a {@link Client}, as for metrics. It must not block or throw. */
@FunctionalInterface
public interface CallObserver {
    /**
     * A call that begins.
     *
     * @param operation its name in the OpenAPI description, such as {@code holdCart}
     */
    record Call(String operation) {}

    /**
     * Runs on the thread that makes the call. Returns what gets its answer, or else its error, on any
     * thread and before the caller does. The other argument is null.
     */
    BiConsumer<Answer, Throwable> begin(Call call);
}
