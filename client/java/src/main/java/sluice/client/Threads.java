package sluice.client;

import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/** The threads that all clients share. They are daemons, and end when they are idle. */
final class Threads {
    /** Each of these waits for one request at a time. */
    static final Executor CARRIERS = Executors.newCachedThreadPool(named("sluice-carrier"));

    private static final ScheduledThreadPoolExecutor TIMER =
        new ScheduledThreadPoolExecutor(1, named("sluice-timer"));

    static {
        TIMER.setRemoveOnCancelPolicy(true);
        TIMER.setKeepAliveTime(1, TimeUnit.MINUTES);
        TIMER.allowCoreThreadTimeOut(true);
    }

    private Threads() {}

    /** Runs work that does not block, at this time of the {@link Clock}. */
    static Future<?> at(long timeMs, Runnable work) {
        return TIMER.schedule(work, timeMs - Clock.nowMs(), TimeUnit.MILLISECONDS);
    }

    static ThreadFactory named(String name) {
        return work -> {
            var thread = new Thread(null, work, name, 0, false);
            thread.setDaemon(true);
            return thread;
        };
    }
}
