package sluice.spring;

import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.util.ReflectionUtils;
import sluice.client.Client;
import sluice.client.Event;
import sluice.client.EventHandler;
import sluice.client.EventKind;
import sluice.client.SluiceException;
import sluice.shop.ShopEvent;

/** Finds the methods with {@link SluiceListener}, and runs their threads. */
final class SluiceListeners implements SmartLifecycle {
    private record Listener(String name, EventHandler handler, int threads) {}

    private static final System.Logger LOG = System.getLogger("sluice");
    private static final long RETRY_NS = 2_000_000_000L;

    private final Client client;
    private final ConfigurableListableBeanFactory beans;
    private final List<Thread> threads = new ArrayList<>();
    private final Map<String, String> failures = new ConcurrentHashMap<>();
    private volatile boolean isRunning;

    SluiceListeners(Client client, ConfigurableListableBeanFactory beans) {
        this.client = client;
        this.beans = beans;
    }

    /** Each group that gets no events at present, with the cause. */
    Map<String, String> failures() {
        return Map.copyOf(failures);
    }

    @Override
    public void start() {
        Map<String, Listener> byGroup = new HashMap<>();
        for (String name : beans.getBeanNamesForType(Object.class, false, false)) {
            Class<?> type = AutoProxyUtils.determineTargetClass(beans, name);
            if (type != null && !ScopedProxyUtils.isScopedTarget(name)) {
                marksOf(type).forEach((method, mark) -> add(byGroup, beans.getBean(name), method, mark));
            }
        }
        isRunning = true;
        byGroup.forEach((group, listener) -> {
            for (int nth = 0; nth < listener.threads(); nth++) {
                threads.add(new Thread(() -> consume(group, listener), "sluice-" + group + "-" + nth));
            }
        });
        threads.forEach(Thread::start);
    }

    /** Lets each method finish its event. Spring limits the time that it waits for {@code done}. */
    @Override
    public void stop(Runnable done) {
        var waiter = new Thread(() -> {
            stop();
            done.run();
        }, "sluice-stop");
        waiter.setDaemon(true);
        waiter.start();
    }

    @Override
    public void stop() {
        isRunning = false;
        try {
            for (Thread thread : threads) {
                thread.join();
            }
        } catch (InterruptedException interrupt) {
            Thread.currentThread().interrupt();
        }
        threads.clear();
    }

    @Override
    public boolean isRunning() {
        return isRunning;
    }

    private static Map<Method, SluiceListener> marksOf(Class<?> type) {
        if (type.getName().startsWith("org.springframework.")) {
            return Map.of();
        }
        MethodIntrospector.MetadataLookup<SluiceListener> mark =
                method -> AnnotatedElementUtils.findMergedAnnotation(method, SluiceListener.class);
        try {
            return MethodIntrospector.selectMethods(type, mark);
        } catch (IllegalStateException | LinkageError optionalClassIsMissing) {
            LOG.log(Level.DEBUG, "cannot look for listeners in " + type, optionalClassIsMissing);
            return Map.of();
        }
    }

    private void add(Map<String, Listener> byGroup, Object bean, Method method, SluiceListener mark) {
        String name = method.getDeclaringClass().getSimpleName() + "." + method.getName();
        Class<?> wanted = method.getParameterCount() == 1 ? method.getParameterTypes()[0] : void.class;
        boolean takesEvent = wanted == Event.class || ShopEvent.class.isAssignableFrom(wanted);
        if (!takesEvent || mark.concurrency() < 1) {
            throw new IllegalStateException(
                    name + " must take one Event or ShopEvent, with a concurrency of 1 or more");
        }
        // The method of the proxy has the transaction.
        Method invocable = AopUtils.selectInvocableMethod(method, bean.getClass());
        ReflectionUtils.makeAccessible(invocable);
        List<EventKind> kinds = List.of(mark.kinds());
        EventHandler handler = event -> {
            Object argument = wanted == Event.class ? event : ShopEvent.of(event).orElse(null);
            if (wanted.isInstance(argument) && (kinds.isEmpty() || kinds.contains(event.kind()))) {
                try {
                    // It wraps an Error too, so each failure counts as a failed delivery.
                    invocable.invoke(bean, argument);
                } finally {
                    // The client would take an interrupt for the order to stop.
                    Thread.interrupted();
                }
            }
        };
        String group = beans.resolveEmbeddedValue(mark.group());
        Listener other = byGroup.put(group, new Listener(name, handler, mark.concurrency()));
        if (other != null) {
            throw new IllegalStateException(other.name() + " and " + name + " share the group " + group
                    + ", so each would miss events: give each method its own group");
        }
    }

    private void consume(String group, Listener listener) {
        while (isRunning) {
            try {
                if (client.showGroup(group).isEmpty()) {
                    client.createGroup(group);
                }
                failures.remove(group);
                client.consume(group, listener.handler(), it -> it.stop(() -> !isRunning).passRestores());
            } catch (RuntimeException | Error error) {
                if (!error.toString().equals(failures.put(group, error.toString()))) {
                    LOG.log(Level.ERROR, listener.name() + " gets no events of the group " + group, error);
                }
                // Somebody must reconcile what is lost, and move the group.
                if (error instanceof SluiceException.Gap) {
                    return;
                }
            }
            if (!Thread.interrupted() && isRunning) {
                LockSupport.parkNanos(RETRY_NS);
            }
        }
    }
}
