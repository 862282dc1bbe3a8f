package sluice.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/** Who waits for a call: a thread, or a future. An interrupt or a cancel stops the call. */
final class Caller {
    /** Null for a future. */
    private final Thread thread;
    private volatile boolean isStopped;
    private volatile Runnable onStop;

    private Caller(Thread thread) {
        this.thread = thread;
    }

    static Caller thisThread() {
        return new Caller(Thread.currentThread());
    }

    static Caller inBackground() {
        return new Caller(null);
    }

    boolean isThisThread() {
        return thread == Thread.currentThread();
    }

    boolean isStopped() {
        return isStopped || thread != null && thread.isInterrupted();
    }

    void stop() {
        isStopped = true;
        var action = onStop;
        if (action != null) {
            action.run();
        }
    }

    /** Sets what ends the step that the call is about to make, or null. It may run twice. */
    void onStop(Runnable action) {
        onStop = action;
        if (action != null && isStopped()) {
            action.run();
        }
    }

    /** An interrupt stops the call, and stays set. */
    <T> T await(CompletableFuture<T> call) {
        try {
            try {
                return call.get();
            } catch (InterruptedException interrupt) {
                stop();
                Thread.currentThread().interrupt();
                return call.join();
            }
        } catch (ExecutionException | CompletionException failure) {
            if (failure.getCause() instanceof SluiceException error) {
                // The stack of another thread would not show the place in the shop.
                throw (SluiceException) error.fillInStackTrace();
            }
            throw new IllegalStateException("a call has failed inside the client", failure.getCause());
        }
    }
}
