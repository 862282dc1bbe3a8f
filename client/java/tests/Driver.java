package sluice.client;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.logging.LogManager;
import java.util.stream.Stream;
import sluice.client.SluiceException.Rejected;

/** Runs the commands of engine/tests/clients. It is in this package only to borrow its JSON. */
final class Driver extends View {
    private static final Map<String, Client> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<String, AtomicBoolean> STOPS = new ConcurrentHashMap<>();
    private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);

    private Driver(Map<?, ?> command) {
        super(command);
    }

    public static void main(String[] args) {
        // The scenarios cause failures on purpose.
        LogManager.getLogManager().reset();
        var threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
            .forEach(line -> threads.execute(new Driver(Json.read(line))::reply));
        System.exit(0);
    }

    private void reply() {
        try {
            print(run(CLIENTS.get(text("client"))));
        } catch (SluiceException error) {
            var fields = new LinkedHashMap<>(Map.of("id", error.id(), "message", error.getMessage()));
            fields.put("error", snake(error.getClass().getSimpleName()));
            if (error instanceof Rejected rejected) {
                fields.put("status", rejected.answer().status().toString());
            }
            print(fields);
        } catch (RuntimeException error) {
            print(Map.of("error", "other", "message", error.toString()));
        }
    }

    private Map<?, ?> run(Client client) {
        switch (text("call")) {
            case "open" -> open();
            case "close" -> client.close();
            case "consume" -> consume(client);
            case "stop" -> stop().set(true);
            case "new_id" -> {
                return Map.of("id", client.newId());
            }
            default -> {
                return (Map<?, ?>) describe(call(client));
            }
        }
        return Map.of();
    }

    private void open() {
        var nodes = ((List<?>) with(Map.of()).get("nodes")).stream().map(String::valueOf).toList();
        CLIENTS.put(text("client"), new Client(String.join(",", nodes), this::fill));
    }

    private Answer call(Client client) {
        String id = text("id");
        String user = text("user");
        long quantity = Objects.requireNonNullElse(number("quantity"), 1L);
        return switch (text("call")) {
            case "reserve" -> client.reserve(text("product"), user, quantity, this::fill);
            case "basket" -> client.basket(user, items(), this::fill);
            case "extend" -> client.extend(id, number("deadline_ms"));
            case "change" -> client.change(id, user, items(), number("version"), this::fill);
            case "confirm" -> client.confirm(id, this::fill);
            case "cancel" -> client.cancel(id, this::fill);
            case "resolve" -> client.resolve(id);
            case "return_units" -> client.returnUnits(text("order"), this::fill);
            case "ticket" -> client.ticket(text("sale"), user, this::fill);
            case "join" -> client.join(text("sale"), user, this::fill);
            case "claim" -> client.claim(text("sale"), user, text("place"), this::fill);
            case "leave" -> client.leave(text("sale"), user, text("place"));
            default -> throw new IllegalArgumentException(text("call"));
        };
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

    private List<Item> items() {
        return list("items", Driver::new).stream()
            .map(item -> new Item(item.text("product"), item.number("quantity"))).toList();
    }

    /** Calls each public setter for which the command has a value. */
    private void fill(Object options) {
        for (var setter : methods(options)) {
            var type = setter.getParameterTypes()[0];
            String name = snake(setter.getName()) + (type == Duration.class ? "_ms" : "");
            if (text(name) != null) {
                Object value = switch (type.getSimpleName()) {
                    case "long" -> number(name);
                    case "boolean" -> flag(name);
                    case "List" -> items();
                    case "Path" -> Path.of(text(name));
                    case "Duration" -> Duration.ofMillis(number(name));
                    default -> text(name);
                };
                invoke(setter, options, value);
            }
        }
    }

    /** Calls each public getter. */
    private static Object describe(Object value) {
        if (value instanceof View) {
            var fields = new LinkedHashMap<>();
            for (var getter : methods(value)) {
                fields.put(snake(getter.getName()), describe(invoke(getter, value)));
            }
            fields.values().removeIf(Objects::isNull);
            return fields;
        } else if (value instanceof List<?> list) {
            return list.stream().map(Driver::describe).toList();
        } else if (value instanceof Long number) {
            return new BigDecimal(Long.toUnsignedString(number));
        }
        return value instanceof Enum<?> ? value.toString() : value;
    }

    private static List<Method> methods(Object object) {
        return Stream.of(object.getClass().getMethods())
            .filter(method -> method.getDeclaringClass() == object.getClass() && !method.isBridge()).toList();
    }

    private static Object invoke(Method method, Object object, Object... arguments) {
        try {
            return method.invoke(object, arguments);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error.getCause());
        }
    }

    private static String snake(String name) {
        return name.replaceAll("(?<=.)[A-Z]", "_$0").toLowerCase(Locale.ROOT);
    }

    private void print(Map<?, ?> fields) {
        OUT.println(Json.write(new Driver(fields).with(Map.of("n", number("n")))));
    }
}
