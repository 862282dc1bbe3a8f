package sluice.client;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;

/**
 * Completes the futures of a shop. Its callbacks may block, so they must not run on a carrier.
 *
 * <p>Those of one response reach the pool as one task. One by one, most would have to wake a thread.
 */
final class Callbacks {
    private static final ForkJoinPool POOL = new ForkJoinPool(
        Math.max(4, Runtime.getRuntime().availableProcessors()), pool -> {
            var thread = ForkJoinPool.defaultForkJoinWorkerThreadFactory.newThread(pool);
            thread.setName("sluice-callback");
            thread.setContextClassLoader(Callbacks.class.getClassLoader());
            return thread;
        }, null, true);
    private static final ScopedValue<List<Runnable>> GATHERED = ScopedValue.newInstance();

    private Callbacks() {}

    /** Runs the work on this thread, and then starts the callbacks that it has caused. */
    static void after(Runnable work) {
        var gathered = new ArrayList<Runnable>();
        try {
            ScopedValue.where(GATHERED, gathered).run(work);
        } finally {
            if (!gathered.isEmpty()) {
                POOL.execute(() -> runAll(gathered, 0, gathered.size()));
            }
        }
    }

    static void start(Runnable callback) {
        if (GATHERED.isBound()) {
            GATHERED.get().add(callback);
        } else {
            POOL.execute(callback);
        }
    }

    /** While one runs, other threads can take all the rest. */
    private static void runAll(List<Runnable> callbacks, int from, int to) {
        for (int end = to; end - from > 1; end = (from + end) / 2) {
            int middle = (from + end) / 2;
            int last = end;
            ForkJoinTask.adapt(() -> runAll(callbacks, middle, last)).fork();
        }
        callbacks.get(from).run();
    }
}
