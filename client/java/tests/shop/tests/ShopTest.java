import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.Event;
import sluice.client.EventKind;
import sluice.client.Item;
import sluice.client.Listing;
import sluice.client.Product;
import sluice.client.SluiceException;
import sluice.client.Status;
import sluice.client.testing.SluiceServer;
import sluice.shop.Held;
import sluice.shop.HoldResult;
import sluice.shop.Shop;
import sluice.shop.Sold;

/** The tests of a shop, and what only Java has: futures. They need SLUICE_BINARY. */
@Timeout(120)
class ShopTest {
    private static final String SHOE = "SNK-AIR-42";
    private static final List<Item> PAIR = List.of(new Item(SHOE, 1));

    @AutoClose
    final SluiceServer sluice = SluiceServer.start();
    final Client client = sluice.client();
    final Shop shop = sluice.shop();

    @Test
    void aCallbackMayBlock() {
        client.putProduct(SHOE, 30);
        var orders = IntStream.range(0, 40).mapToObj(user -> holdAsync("user-" + user)
            .thenApply(it -> it instanceof Held held ? shop.settle(held.reference(), "pi_1") : it)).toList();
        assertEquals(30, orders.stream().map(CompletableFuture::join).filter(Sold.class::isInstance).count());
        assertEquals(30, client.showProductAsync(SHOE).join().orElseThrow().sold());
        var listing = client.listProductReservations(SHOE, options -> options.pageSize(7));
        assertEquals(30, listing.toListAsync().join().size());
        assertNotNull(listing.remembersFromMs());
        var failure = assertThrows(CompletionException.class, client.pollAsync("none", 1)::join);
        assertInstanceOf(SluiceException.Rejected.class, failure.getCause());
    }

    /** A call that went on would keep the next one for its cart waiting for an hour. */
    @Test
    void aCancelledHoldEndsItsCall() throws IOException {
        var hour = Duration.ofHours(1);
        try (var silent = new ServerSocket(0, 5, InetAddress.getLoopbackAddress());
                var slow = new Shop("http://localhost:" + silent.getLocalPort(),
                    options -> options.timeout(hour).attemptTimeout(hour))) {
            var hold = slow.async().hold("A-1", "ada", PAIR);
            try (var first = silent.accept()) {
                assertEquals('P', first.getInputStream().read());
                var release = slow.async().release("A-1", "ada");
                hold.cancel(true);
                try (var second = silent.accept()) {
                    assertEquals('P', second.getInputStream().read());
                    release.cancel(true);
                }
            }
        }
    }

    @Test
    void slowCallbacksDelayNoBlockingCall() {
        client.putProduct(SHOE, 1000);
        var mayEnd = new CountDownLatch(1);
        var payments = IntStream.range(0, 300).mapToObj(user -> holdAsync("u" + user)).toList();
        var tester = Thread.currentThread();
        payments.forEach(hold -> hold.thenRun(() -> {
            while (mayEnd.getCount() > 0 && Thread.currentThread() != tester) {
                LockSupport.parkNanos(1_000_000);
            }
        }));
        for (int user = 0; user < 3; user++) {
            var hold = shop.hold("A-" + user, "ada", PAIR, it -> it.timeout(Duration.ofMinutes(1)));
            assertInstanceOf(Held.class, hold);
        }
        mayEnd.countDown();
    }

    @Test
    void aCancelledPollClosesItsConnection() throws IOException {
        var hour = Duration.ofHours(1);
        try (var silent = new ServerSocket(0, 5, InetAddress.getLoopbackAddress());
                var slow = new Client("http://localhost:" + silent.getLocalPort(),
                    options -> options.timeout(hour).attemptTimeout(hour))) {
            var future = slow.takeEventsAsync("mailers", "worker");
            try (var poll = silent.accept()) {
                assertEquals('P', poll.getInputStream().read());
                future.cancel(true);
                poll.getInputStream().readAllBytes();
            }
        }
    }

    @Test
    void anEventHasTheTraceOfTheCurrentSpan() {
        client.putProduct(SHOE, 2);
        client.createGroup("orders", options -> options.kinds(List.of(EventKind.RESERVED)));
        var context = SpanContext.create(
            "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7",
            TraceFlags.getSampled(), TraceState.getDefault());
        var scope = Span.wrap(context).makeCurrent();
        holdAsync("ada").join();
        scope.close();
        shop.hold("bob", "bob", PAIR);
        assertEquals(
            Arrays.asList("00-" + context.getTraceId() + "-" + context.getSpanId() + "-01", null),
            client.poll("orders", 1).events().stream().map(Event::traceparent).toList());
    }

    @Test
    void resultsCanBeConstructed() {
        var refusal = Answer.builder().status(Status.SOLD_OUT).ok(false).id("A-1").sequence(-1).build();
        assertEquals("A-1", new SluiceException.Rejected(refusal).id());
        assertEquals(List.of(Status.SOLD_OUT, -1L), List.of(refusal.status(), refusal.sequence()));
        var product = Listing.of(List.of(Product.builder().free(3).build())).iterator().next();
        assertEquals(List.of(3L, 0L), List.of(product.free(), product.sold()));
    }

    @Test
    void aProgramThatDoesNotStartIsNamed() {
        for (String binary : List.of("no-such-sluice", "false")) {
            var error = assertThrows(UncheckedIOException.class, () -> SluiceServer.start(Path.of(binary)));
            assertTrue(error.getMessage().contains(binary));
        }
    }

    private CompletableFuture<HoldResult> holdAsync(String user) {
        return shop.async().hold(user, user, PAIR);
    }
}
