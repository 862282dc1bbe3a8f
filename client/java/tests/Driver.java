package sluice.client;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.logging.LogManager;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import sluice.client.SluiceException.Rejected;
import sluice.shop.AsyncShop;
import sluice.shop.Shop;
import sluice.shop.ShopOptions;

/** Runs the commands of engine/tests/clients. It is in this package only to borrow its JSON. */
final class Driver extends View {
    private static final Map<String, Client> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<String, AtomicBoolean> STOPS = new ConcurrentHashMap<>();
    private static final Map<String, String> SNAKE_NAMES = new ConcurrentHashMap<>();
    private static final Executor THREADS = Executors.newCachedThreadPool();
    /** The overloads that take options. */
    private static final Map<String, Method> CALLS = callsOf(Client.class, "");
    private static final Map<String, Method> SHOP_CALLS = callsOf(Shop.class, "shop_");
    private static final Map<String, Method> ASYNC_SHOP_CALLS = callsOf(AsyncShop.class, "shop_");
    /** A {@code Shop} has no option for it. */
    private static final ThreadLocal<String> TRACE = new ThreadLocal<>();
    private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);

    private final Map<?, ?> command;

    private Driver(Map<?, ?> command) {
        super(command);
        this.command = command;
    }

    public static void main(String[] args) {
        // The scenarios cause failures on purpose.
        LogManager.getLogManager().reset();
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
            .forEach(line -> THREADS.execute(new Driver(Json.read(line))::reply));
        System.exit(0);
    }

    private static Map<String, Method> callsOf(Class<?> type, String prefix) {
        return Stream.of(type.getMethods())
            .filter(it -> List.of(it.getParameterTypes()).contains(Consumer.class)
                || it.getName().equals("setStock"))
            .collect(Collectors.toMap(method -> prefix + snake(method.getName()), method -> method));
    }

    private void reply() {
        print(outcomeOf(() -> run(CLIENTS.get(text("client")))));
    }

    private static Map<?, ?> outcomeOf(Supplier<Object> call) {
        try {
            return (Map<?, ?>) describe(call.get());
        } catch (RuntimeException thrown) {
            if (!(Outcomes.causeOf(thrown) instanceof SluiceException error)) {
                return Map.of("error", "other", "message", thrown.toString());
            }
            var fields = new LinkedHashMap<>(Map.of("id", error.id(), "message", error.getMessage()));
            fields.put("error", snake(error.getClass().getSimpleName()));
            if (error instanceof Rejected rejected) {
                fields.put("status", rejected.answer().status().toString());
            }
            return fields;
        }
    }

    private Object run(Client client) {
        switch (text("call")) {
            case "open" -> open();
            case "close" -> client.close();
            case "consume" -> consume(client);
            case "stop" -> stop().set(true);
            case "new_id" -> {
                return Map.of("id", client.newId());
            }
            case "together" -> {
                var calls = list("calls", Driver::new).stream().map(it -> start(it, client)).toList();
                return Map.of("replies", calls.stream().map(it -> outcomeOf(it::join)).toList());
            }
            default -> {
                return call(client, false);
            }
        }
        return Map.of();
    }

    private CompletableFuture<?> start(Driver call, Client client) {
        return isSet("threads") ? CompletableFuture.supplyAsync(() -> call.call(client, false), THREADS)
            : (CompletableFuture<?>) call.call(client, true);
    }

    private void open() {
        var nodes = ((List<?>) command.get("nodes")).stream().map(String::valueOf).toList();
        CLIENTS.put(text("client"), new Client(String.join(",", nodes), it -> fill(it.trace(TRACE::get))));
    }

    private Object call(Client client, boolean isAsync) {
        String name = text("call");
        TRACE.set(text("traceparent"));
        if (!SHOP_CALLS.containsKey(name)) {
            return callMethod(CALLS.get(isAsync ? name + "_async" : name), client);
        }
        var shop = new Shop(client);
        return isAsync ? callMethod(ASYNC_SHOP_CALLS.get(name), shop.async())
            : callMethod(SHOP_CALLS.get(name), shop);
    }

    private Object callMethod(Method method, Object object) {
        var arguments = Stream.of(method.getParameters())
            .map(it -> valueOf(snake(it.getName()), it.getType()));
        return invoke(method, object, arguments.toArray());
    }

    private AtomicBoolean stop() {
        return STOPS.computeIfAbsent(text("client"), name -> new AtomicBoolean());
    }

    private void consume(Client client) {
        var failures = new AtomicLong(Objects.requireNonNullElse(number("fail_times"), 0L));
        client.consume(text("group"), event -> {
            Thread.sleep(Objects.requireNonNullElse(number("handler_ms"), 0L));
            if (Objects.equals(event.id(), text("fail_id")) && failures.getAndDecrement() > 0) {
                throw new IOException("the scenario fails this event");
            }
            print(Map.of("event", describe(event)));
        }, options -> {
            options.stop(stop()::get);
            if (number("gap_ms") != null) {
                options.onGap(this::onGap);
            }
        });
        stop().set(false);
    }

    private void onGap(long first, long last) {
        Clock.sleep(number("gap_ms"));
        if ("gap".equals(text("fail_id"))) {
            throw new IllegalStateException("the scenario fails this gap");
        }
        var gap = Map.of("id", "gap", "sequence", 0, "first", describe(first), "last", describe(last));
        print(Map.of("event", gap));
    }

    /** Calls each public setter for which the command has a value. */
    private void fill(Object options) {
        if (options instanceof ShopOptions<?> ofShop && number("timeout_ms") != null) {
            ofShop.timeout(Duration.ofMillis(number("timeout_ms")));
        }
        if (options instanceof ShopOptions.TakeBack back && text("items") != null) {
            var items = ((List<?>) command.get("items")).stream().map(it -> (Item) element("items", it));
            back.items(items.toList(), text("id"));
        }
        for (var setter : methods(options, 1)) {
            var type = setter.getParameterTypes()[0];
            String option = setter.getName().equals("waiting") ? "wait" : snake(setter.getName());
            String name = option + (type == Duration.class ? "_ms" : "");
            if (text(name) != null) {
                invoke(setter, options, valueOf(name, type));
            }
        }
    }

    private Object valueOf(String name, Class<?> type) {
        return switch (type.getSimpleName()) {
            case "Consumer" -> (Consumer<Object>) this::fill;
            case "long" -> number(name);
            case "int" -> number(name).intValue();
            case "boolean" -> flag(name);
            case "List" -> ((List<?>) command.get(name)).stream()
                .map(it -> element(name, it)).toList();
            case "Map" -> command.get(name);
            case "Path" -> Path.of(text(name));
            case "Duration" -> Duration.ofMillis(number(name));
            default -> text(name);
        };
    }

    private static Object element(String name, Object json) {
        if (json instanceof Map<?, ?> fields) {
            return new Item(fields.get("product").toString(), new Driver(fields).number("quantity"));
        }
        String text = json.toString();
        return switch (name) {
            case "kinds" -> EventKind.valueOf(text.toUpperCase(Locale.ROOT));
            case "keys" -> text;
            default -> Long.valueOf(text);
        };
    }

    /** Calls each public getter. */
    private static Object describe(Object value) {
        if (value instanceof View) {
            var fields = new LinkedHashMap<>();
            for (var getter : methods(value, 0)) {
                fields.put(snake(getter.getName()), describe(invoke(getter, value)));
            }
            fields.values().removeIf(Objects::isNull);
            return fields;
        } else if (value instanceof Record result) {
            var fields = new LinkedHashMap<>();
            fields.put("status", snake(result.getClass().getSimpleName()));
            for (var it : result.getClass().getRecordComponents()) {
                fields.put(snake(it.getName()), describe(invoke(it.getAccessor(), result)));
            }
            fields.values().removeIf(Objects::isNull);
            return fields;
        } else if (value instanceof Optional<?> found) {
            return found.isPresent() ? describe(found.get()) : Map.of();
        } else if (value instanceof Listing<?> listing) {
            return Map.of("entries", describe(listing.stream().toList()));
        } else if (value instanceof List<?> list) {
            return list.stream().map(Driver::describe).toList();
        } else if (value instanceof Long number) {
            return new BigDecimal(Long.toUnsignedString(number));
        }
        return value instanceof Enum<?> ? value.toString() : value;
    }

    private static List<Method> methods(Object object, int parameters) {
        return Stream.of(object.getClass().getDeclaredMethods())
            .filter(it -> it.getModifiers() == Modifier.PUBLIC && it.getParameterCount() == parameters)
            .toList();
    }

    private static Object invoke(Method method, Object object, Object... arguments) {
        try {
            return method.invoke(object, arguments);
        } catch (ReflectiveOperationException error) {
            throw new CompletionException(error.getCause());
        }
    }

    private static String snake(String name) {
        return SNAKE_NAMES.computeIfAbsent(
            name, it -> it.replaceAll("\\B[A-Z]", "_$0").toLowerCase(Locale.ROOT));
    }

    private void print(Map<?, ?> fields) {
        var line = new LinkedHashMap<Object, Object>(fields);
        line.put("n", number("n"));
        OUT.println(Json.write(line));
    }
}
