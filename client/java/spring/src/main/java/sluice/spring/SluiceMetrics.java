package sluice.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import sluice.client.Answer;
import sluice.client.CallObserver;
import sluice.client.SluiceException;

/** Times each call as {@code sluice.calls}, with the tags {@code operation} and {@code outcome}. */
final class SluiceMetrics implements CallObserver, MeterBinder {
    private final CompositeMeterRegistry registries = new CompositeMeterRegistry();
    private final Map<List<String>, Timer> timers = new ConcurrentHashMap<>();

    @Override
    public void bindTo(MeterRegistry registry) {
        registries.add(registry);
    }

    @Override
    public BiConsumer<Answer, Throwable> begin(Call call) {
        long began = System.nanoTime();
        return (answer, error) -> {
            var tags = List.of("operation", call.operation(), "outcome", outcomeOf(answer, error));
            timers.computeIfAbsent(tags, all -> registries.timer("sluice.calls", all.toArray(String[]::new)))
                    .record(System.nanoTime() - began, TimeUnit.NANOSECONDS);
        };
    }

    private static String outcomeOf(Answer answer, Throwable error) {
        if (error instanceof SluiceException.Rejected rejected) {
            return rejected.answer().status().toString();
        } else if (error instanceof SluiceException.Unavailable) {
            return "unavailable";
        } else if (error instanceof SluiceException.OutcomeUnknown) {
            return "outcome_unknown";
        }
        return error == null ? answer.status().toString() : "error";
    }
}
