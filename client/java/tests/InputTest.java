package sluice.client;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import sluice.client.SluiceException.OutcomeUnknown;
import sluice.client.SluiceException.Unavailable;

/** What only Java has: its own JSON, nulls and interrupts. The scenarios test all the rest. */
final class InputTest {
    public static void main(String[] args) throws IOException {
        jsonIsReadWholeOrNotAtAll();
        equal("card:157d0532-6e9a1509b02b5045", BuyerKeys.of("sixteen bytes ok", "card", "fp_ü"));
        expect(IllegalArgumentException.class, () -> BuyerKeys.of("sixteen bytes ok", "card", null));
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.start();
        String url = "http://127.0.0.1:" + server.getAddress().getPort();
        var minute = Duration.ofMinutes(1);
        try (var client = new Client(url, options -> options.timeout(minute).attemptTimeout(minute))) {
            expect(NullPointerException.class, () -> client.returnUnits("A-1", it -> it.items(null)));
            expect(IllegalArgumentException.class, () -> client.putBan("\ud83d"));
            expect(IllegalArgumentException.class, () -> new Client(url.replace("http", "sluice")));
            expect(IllegalArgumentException.class, () -> new Client(url + ",https" + url.substring(4)));
            anInterruptedCallNamesItsId(server, client);
            anInterruptedConsumerLeavesTheRest(server, client);
        } finally {
            server.stop(0);
        }
    }

    private static void jsonIsReadWholeOrNotAtAll() {
        String text = """
            { "note": "\\"\\\\\\/\\n\\ud83d\\ude00ü", "sequence": "18446744073709551615",
              "kind": "later", "new": [{}, [], null, true, -1.5e3 ] }""";
        var event = new Event(Json.read(text));
        equal("\"\\/\n😀ü", event.note());
        equal("18446744073709551615", Long.toUnsignedString(event.sequence()));
        equal(EventKind.UNKNOWN, event.kind());
        equal(event, new Event(Json.read(event.toString())));
        var bad = new ArrayList<>(List.of(text + "x", "{\"a\":[1,]}", "{\"a\":" + "[".repeat(100_000)));
        for (int length = 0; length < text.length(); length++) {
            bad.add(text.substring(0, length));
        }
        bad.forEach(input -> expect(IllegalArgumentException.class, () -> Json.read(input)));
    }

    private static void anInterruptedCallNamesItsId(HttpServer server, Client client) {
        var caller = Thread.currentThread();
        var key = new AtomicReference<String>();
        server.createContext("/v1/returns", exchange -> {
            exchange.getRequestBody().readAllBytes();
            key.set(exchange.getRequestHeaders().getFirst("Idempotency-Key"));
            caller.interrupt();
        });
        String id = expect(OutcomeUnknown.class, () -> client.returnUnits("A-1")).id();
        equal(key.get(), "%\"" + id + "\"");
        expect(Unavailable.class, () -> client.returnUnits("A-1"));
        equal(true, Thread.interrupted());
    }

    private static void anInterruptedConsumerLeavesTheRest(HttpServer server, Client client) {
        Set<String> seen = ConcurrentHashMap.newKeySet();
        server.createContext("/v1/groups", exchange -> {
            String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
            seen.add(exchange.getRequestMethod() + " " + Json.read(body.isEmpty() ? "{}" : body));
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write("""
                {"status": "done", "receipt": "r", "events": [{"sequence": "1"}, {"sequence": "2"}]}
                """.getBytes(StandardCharsets.UTF_8));
            exchange.close();
        });
        client.consume("orders", event -> {
            if (event.sequence() == 2) {
                throw new InterruptedException();
            }
        });
        equal(true, Thread.interrupted());
        // A heartbeat may or may not have sent this.
        String heartbeat = "POST {receipt=r, upto=0}";
        seen.add(heartbeat);
        equal(Set.of("POST {}", heartbeat, "POST {receipt=r, upto=1}", "DELETE {}"), seen);
    }

    private static <T> T expect(Class<T> type, Runnable action) {
        try {
            action.run();
        } catch (RuntimeException error) {
            return type.cast(error);
        }
        throw new AssertionError("no " + type);
    }

    private static void equal(Object expected, Object found) {
        if (!expected.equals(found)) {
            throw new AssertionError("expected " + expected + ", but found " + found);
        }
    }
}
