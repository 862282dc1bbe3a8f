import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import sluice.client.BuyerKeys;
import sluice.client.Client;
import sluice.client.Item;
import sluice.client.SluiceException;
import sluice.client.SluiceException.Rejected;
import sluice.client.Status;
import sluice.client.testing.SluiceServer;
import sluice.shop.*;

/** The calls of {@link Shop}, with a real node. */
@Timeout(120)
class PurchaseTest {
    private static final String SHOE = "SNK-AIR-42";

    @AutoClose
    final SluiceServer sluice = SluiceServer.start();
    @AutoClose
    final Client client = new Client(sluice.url(), options -> options.timeout(Duration.ofMinutes(1)));
    final Shop shop = new Shop(client);
    @TempDir
    Path folder;

    @BeforeEach
    void openDrop() throws IOException {
        apply("""
            drop = "sneakers"
            slow_payment_hold = "3d"
            products.SNK-AIR-42 = { stock = 3, limit = 2 }
            [groups.orders]
            """);
        sluice.startDrop("sneakers");
    }

    @Test
    void tenThousandVirtualThreadsBuyExactlyTheStockWithFewPlatformThreads() throws Exception {
        apply("drop = 'rush'\nproducts.PHONE.stock = 1000");
        sluice.startDrop("rush");
        var platformThreads = ManagementFactory.getThreadMXBean();
        platformThreads.resetPeakThreadCount();
        int threadsBefore = platformThreads.getThreadCount();
        var crowd = new CountDownLatch(10_000);
        List<Callable<String>> buyers = IntStream.range(0, 10_000).mapToObj(nth -> (Callable<String>) () -> {
            crowd.countDown();
            crowd.await();
            String name = "buyer-" + nth;
            return switch (shop.hold(name, name, List.of(new Item("PHONE", 1)), it -> it.ticket(""))) {
                case Held held -> shop.settle(held.reference(), name).getClass().getSimpleName();
                case HoldResult other -> other.getClass().getSimpleName();
            };
        }).toList();
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            var results = new TreeMap<String, Integer>();
            for (var result : threads.invokeAll(buyers)) {
                results.merge(result.get(), 1, Integer::sum);
            }
            assertEquals(Map.of("Sold", 1000, "Refused", 9000), results);
        }
        assertEquals(1000, client.showProduct("PHONE").orElseThrow().sold());
        // The JVM runs virtual threads on one thread for each core.
        int added = platformThreads.getPeakThreadCount() - threadsBefore;
        assertTrue(added < Runtime.getRuntime().availableProcessors() + 50, added + " more threads");
    }

    @Test
    void aCartSellsOnceAndEachReturnCountsOnce() {
        String cart = "A/1 订单";
        var held = assertInstanceOf(Held.class, shop.hold(cart, "ada", pairs(2), it -> it.note("gift")));
        String reference = held.reference();
        String order = cart + "#1";
        var kept = assertInstanceOf(Kept.class, shop.paying(reference, it -> it.slow(true)));
        assertTrue(kept.deadlineMs() > held.deadlineMs() + Duration.ofDays(2).toMillis());
        var items = List.of(new CartItem(SHOE, 2, "sneakers", null));
        var heldCart = new HeldCart(reference, order, "ada", items, "gift", kept.deadlineMs());
        assertEquals(heldCart, shop.show(cart));
        var sold = shop.settle(reference, "pi_1");
        assertEquals(new Sold(order, false, 0, sold.message()), sold);
        assertEquals("paid_twice", assertInstanceOf(Refund.class, shop.settle(reference, "pi_2")).reason());
        var paid = assertInstanceOf(Paid.class, shop.hold(cart, "ada", pairs(2)));
        assertEquals(List.of(paid, paid), List.of(shop.release(cart, "ada"), shop.paying(reference)));

        for (var expected : List.of(new TakenBack(false), new TakenBack(true))) {
            assertEquals(expected, shop.takeBack(reference, it -> it.items(pairs(1), "R-1").writeOff(true)));
        }
        assertInstanceOf(Refused.class, shop.takeBack(reference, it -> it.items(pairs(2), "R-2")));
        assertEquals(1, assertInstanceOf(Sold.class, shop.settle(reference, "pi_1")).returnedUnits());
        var paidCart = new PaidCart(reference, "pi_1", order, "ada", items, "gift", Map.of(SHOE, 1L));
        assertEquals(paidCart, shop.show(cart));
        assertEquals(new TakenBack(false), shop.takeBack(reference));
        assertEquals(new TakenBack(true), shop.takeBack(reference));
        var returned = shop.settle(reference, "pi_1");
        assertEquals(new Returned(order, returned.message()), returned);
        assertEquals(2, client.showProduct(SHOE).orElseThrow().free());

        var events = new ArrayList<ShopEvent>();
        shop.consume("orders", events::add, options -> options.stop(() -> events.size() == 4));
        long first = events.get(0).sequence();
        var item = new ItemSold(first, order, "ada", SHOE, 2, "gift",
            reference, "pi_1", false, "sneakers", null);
        var due = new RefundDue(first + 1, reference, "pi_2", "paid_twice");
        assertEquals(List.of(item, due), events.subList(0, 2));
        var back = new ItemReturned(events.get(3).sequence(), order, "ada", SHOE, 1, null,
            reference, "pi_1", false, "sneakers", null);
        assertEquals(back, events.get(3));
    }

    @Test
    void anOfferAndARefusalSayWhy() throws IOException {
        var offer = shop.offer(SHOE);
        assertEquals(new OnSale(3L, 2L, null, false, null, null, offer.deal()), offer);
        String first = hold("ada", 2);
        var refused = assertInstanceOf(Refused.class, shop.hold("bob", "bob", pairs(2)));
        assertEquals(List.of(new RefusedItem(SHOE, "insufficient", 1L, "stock")), refused.items());
        String second = hold("bob", 1);
        assertEquals("all_held", notOnSale(SHOE).reason());
        List.of(first, second).forEach(reference -> shop.settle(reference, "pi_1"));
        assertEquals("sold_out", notOnSale(SHOE).reason());

        client.pauseDrop("sneakers");
        var paused = assertInstanceOf(Refused.class, shop.hold("cy", "cy", pairs(1)));
        assertEquals(List.of("paused", "paused"), List.of(paused.reason(), notOnSale(SHOE).reason()));
        assertNull(paused.opensMs());
        assertEquals("unknown_product", notOnSale("CAP").reason());
        apply("drop = 'caps'\nopens = '2100-01-01T00:00:00Z'\nproducts.CAP.stock = 1");
        assertEquals(4_102_444_800_000L, notOnSale("CAP").opensMs());
    }

    @Test
    void onlyAnItemThatAsksGetsTheDeal() throws IOException {
        client.putProduct("POT", 100);
        long slot = System.currentTimeMillis() / 60_000 * 60_000;
        apply("""
            drop = "pots"
            opens = "%s"
            slots = ["every 2h for 1h"]
            usual_orders = true
            products.POT = { quota = 3, limit = 2 }
            """.formatted(Instant.ofEpochMilli(slot)));
        var pots = List.of(new Item("POT", 2));
        Consumer<ShopOptions.Hold> ask = it -> it.deals(List.of("POT"));
        var held = assertInstanceOf(Held.class, shop.hold("A", "ada", pots, ask));
        assertEquals(List.of(new CartItem("POT", 2, "pots", slot)), held.items());
        var deal = new Deal("pots", slot, 1L, 2, 3L, 2L, slot, slot + 3_600_000, slot + 7_200_000,
            true, false, true, false, null, null, false);
        assertEquals(deal, shop.offer("POT").deal());
        var refused = assertInstanceOf(Refused.class, shop.hold("B", "bob", pots, ask));
        assertEquals("quota", refused.items().get(0).binds());
        var usual = assertInstanceOf(Held.class, shop.hold("B", "bob", pots));
        assertEquals(List.of(new CartItem("POT", 2, null, null)), usual.items());
    }

    @Test
    void aReleasedCartIsEmpty() {
        String reference = hold("ada", 1);
        assertEquals(new Released(null), shop.release("ada", "ada", options -> options.revision(9)));
        assertInstanceOf(Refused.class, shop.hold("ada", "ada", pairs(1), options -> options.revision(8)));
        assertEquals(new EmptyCart(), shop.show("ada"));
        assertInstanceOf(NotHeld.class, shop.paying(reference));
        hold("ada", 1);
        shop.close();
        assertInstanceOf(HeldCart.class, new Shop(client).show("ada"));
    }

    @Test
    void aReferenceOfAnotherClusterIsUnknown() {
        try (var other = SluiceServer.start()) {
            other.client().putProduct(SHOE, 200);
            // Like a lost cluster after its last backup, it has had more events than this one.
            var lost = other.shop();
            var holds = IntStream.range(0, 200).mapToObj(nth -> lost.hold("A-" + nth, "ada", pairs(1)));
            String reference = assertInstanceOf(Held.class, holds.toList().getLast()).reference();
            assertEquals("lost", assertInstanceOf(Unknown.class, shop.settle(reference, "pi_1")).reason());
        }
    }

    @Test
    void aTicketFromAListGivesTheCartATurn() throws IOException, InterruptedException {
        apply("drop = 'caps'\nproducts.CAP.stock = 5\nwaiting_room = { wave = '1s', turn = '10m' }");
        assertEquals("caps", notOnSale("CAP").room());
        var caps = List.of(new Item("CAP", 2));
        var refused = assertInstanceOf(Refused.class, shop.hold("A-1", "ada", caps));
        assertTrue(refused.message().contains("not started yet"), refused.message());
        assertEquals("caps", refused.room());
        assertEquals("/_sluice/rooms/caps/wait", refused.waitPath());

        sluice.startDrop("caps");
        String tickets = "caps=" + awaitTicket("caps", "ada");
        var offer = awaitOpening("CAP");
        assertEquals(List.of("caps", 600_000L), List.of(offer.room(), offer.turnMs()));
        var held = assertInstanceOf(Held.class, shop.hold("A-1", "ada", caps, it -> it.ticket(tickets)));
        var released = assertInstanceOf(Released.class, shop.release("A-1", "ada"));
        assertTrue(released.turnEndsMs() >= held.turnEndsMs());
        assertInstanceOf(Held.class, shop.hold("A-1", "ada", caps));
        var shoes = shop.hold("A-2", "ada", pairs(1), it -> it.ticket(tickets));
        assertNull(assertInstanceOf(Held.class, shoes).turnEndsMs());
    }

    @Test
    void callsInBatchesGetTheirOwnResults() {
        client.putProduct("CAP", 60);
        var async = shop.async();
        var holds = IntStream.range(0, 100)
            .mapToObj(nth -> async.hold("cart-" + nth, "user-" + nth, List.of(new Item("CAP", 1)))).toList();
        var held = holds.stream().map(CompletableFuture::join).filter(Held.class::isInstance)
            .map(Held.class::cast).toList();
        assertEquals(60, held.size());
        var sales = held.stream().map(hold -> async.paying(hold.reference())
            .thenCompose(kept -> async.settle(hold.reference(), "pi_" + hold.order()))
            .thenCompose(sold -> async.takeBack(hold.reference()).thenApply(back -> ((Sold) sold).order()))
            .thenCompose(order -> async.show(order.replace("#1", "")))).toList();
        assertEquals(held.stream().map(Held::reference).toList(),
            sales.stream().map(sale -> ((PaidCart) sale.join()).reference()).toList());
        assertEquals(new OnSale(60L, null, null, false, null, null, null), async.offer("CAP").join());
    }

    @Test
    void aCallHasTheSameResultAmongOthersAndAlone() throws IOException {
        Map.of("77", 1000, "MUG", 1000, "NONE", 0).forEach(client::putProduct);
        apply("drop = 'mugs'\nusual_orders = true\nproducts.MUG.quota = 500");
        sluice.startDrop("mugs");
        var holds = IntStream.range(0, 64).mapToObj(this::holdWithFeatures).toList();
        var together = holds.stream().map(CompletableFuture::join).toList();
        for (int bits = 0; bits < together.size(); bits++) {
            assertEquals(holdWithFeatures(bits).join(), together.get(bits));
        }
        var held = together.stream().filter(Held.class::isInstance).map(Held.class::cast).toList();
        var sales = held.stream().map(it -> shop.async().settle(it.reference(), "pi_1")).toList();
        assertEquals(32, sales.stream().map(CompletableFuture::join).distinct().count());
        for (int index = 0; index < held.size(); index++) {
            var again = (Sold) shop.settle(held.get(index).reference(), "pi_1");
            assertEquals(new Sold(again.order(), false, 0, again.message()), sales.get(index).join());
        }
    }

    @Test
    void aWaitingCartGetsAnOfferOrALoss() throws IOException {
        apply("drop = 'caps'\nproducts.CAP.stock = 1\nwaiting_list = { answer_time = '1h', size = 2 }\n"
            + "groups.offers.kinds = ['joined']");
        sluice.startDrop("caps");
        assertTrue(shop.offer("CAP").deal().waitingList());
        var cap = List.of(new Item("CAP", 1));
        Consumer<ShopOptions.Hold> waits = options -> options.note("gift").waiting(true);
        assertInstanceOf(Held.class, shop.hold("A", "ada", cap));
        assertEquals(0L, assertInstanceOf(Waiting.class, shop.hold("B", "bob", cap, waits)).ahead());
        assertEquals(1L, assertInstanceOf(Waiting.class, shop.hold("C", "cy", cap, waits)).ahead());
        assertEquals("already_waiting", ((Refused) shop.hold("D", "bob", cap, waits)).reason());
        assertEquals("list_full", ((Refused) shop.hold("D", "di", cap, waits)).reason());
        assertEquals("no_list", ((Refused) shop.hold("D", "di", pairs(1), waits)).reason());
        var items = List.of(new CartItem("CAP", 1, "caps", null));
        assertEquals(new WaitingCart("cy", items, "gift", 1L), shop.show("C"));
        assertInstanceOf(Released.class, shop.release("A", "ada"));
        assertInstanceOf(Released.class, shop.release("C", "cy"));
        var held = assertInstanceOf(Held.class, shop.hold("B", "bob", cap, waits));

        var events = new ArrayList<ShopEvent>();
        shop.consume("orders", events::add, options -> options.stop(() -> events.size() == 2));
        var offered = new CartOffered(events.get(0).sequence(), "B", "bob", "CAP", 1, "gift",
            held.reference(), held.deadlineMs(), "caps", null);
        var lost = new CartLost(events.get(1).sequence(), "C", "cy", "CAP", 1, "gift",
            "withdrawn", "caps", null);
        assertEquals(List.of(offered, lost), events);
        assertInstanceOf(Sold.class, shop.settle(held.reference(), "pi_1"));
    }

    @Test
    void aMistakeOfTheShopIsAnError() throws IOException {
        apply("drop = 'caps'\nproducts.CAP.stock = 1\nkey_limits.card = { limit = 1, required = true }");
        sluice.startDrop("caps");
        var held = assertInstanceOf(Held.class, shop.hold("A-1", "ada", List.of(new Item("CAP", 1))));
        String reference = held.reference();
        var missing = assertThrows(Rejected.class, () -> shop.settle(reference, "pi_1"));
        assertEquals(Status.KEY_MISSING, missing.answer().status());
        var keys = List.of(BuyerKeys.of("0123456789abcdef", "card", "fingerprint"));
        assertInstanceOf(Sold.class, shop.settle(reference, "pi_1", options -> options.keys(keys)));

        var swapped = assertThrows(Rejected.class, () -> shop.settle("pi_1", reference));
        assertEquals("reference", swapped.answer().field());
        var wrong = IllegalArgumentException.class;
        assertThrows(wrong, () -> shop.hold("A-2", "ada", pairs(0)));
        assertThrows(wrong, () -> shop.hold("A-2", "ada", pairs(1), it -> it.deals(List.of("CAP"))));
        assertThrows(wrong, () -> shop.takeBack(reference, options -> options.items(List.of(), "R-1")));
        String message = assertThrows(wrong, () -> apply("drop = 'x'\ncolour = 1")).getMessage();
        assertTrue(message.contains("colour"), message);
    }

    @Test
    void eachCallForACartTakesATimeout() throws IOException {
        var brief = Duration.ofMillis(50);
        var hour = Duration.ofHours(1);
        List<Consumer<Client>> calls = List.of(
            slow -> new Shop(slow).settle("reference", "pi_1", it -> it.timeout(brief)),
            slow -> new Shop(slow).hold("A-1", "ada", pairs(1), it -> it.timeout(brief)),
            slow -> new Shop(slow).takeBack("reference", it -> it.timeout(brief)));
        for (var call : calls) {
            try (var silent = new ServerSocket(0, 5, InetAddress.getLoopbackAddress());
                    var slow = new Client("http://localhost:" + silent.getLocalPort(),
                        options -> options.timeout(hour).attemptTimeout(hour))) {
                assertThrows(SluiceException.class, () -> call.accept(slow));
            }
        }
    }

    @Test
    void aBuyerWhosePaymentHasFailedCanTryAgain() {
        String first = hold("ada", 2);
        assertInstanceOf(Sold.class, shop.settle(first, "pi_1"));
        assertEquals(new TakenBack(false), shop.takeBack(first, it -> it.failedPayment("pi_1")));
        var returned = assertInstanceOf(Returned.class, shop.settle(first, "pi_1"));
        assertTrue(returned.paymentFailed() && returned.message().contains("failed"));
        assertInstanceOf(Sold.class, shop.settle(hold("ada", 2), "pi_2"));
        var events = new ArrayList<ShopEvent>();
        shop.consume("orders", events::add, options -> options.stop(() -> events.size() == 2));
        assertTrue(assertInstanceOf(ItemReturned.class, events.get(1)).paymentFailed());
    }

    @Test
    void aReturnThatNamesAnotherPaymentChangesNothing() {
        String reference = hold("ada", 2);
        assertInstanceOf(Sold.class, shop.settle(reference, "pi_1"));
        assertInstanceOf(Refund.class, shop.settle(reference, "pi_2"));
        for (var expected : List.of(new TakenBack(false), new TakenBack(true))) {
            var refused = assertInstanceOf(Refused.class, shop.takeBack(reference, it -> it.payment("pi_2")));
            assertEquals("unknown_reservation", refused.reason());
            assertEquals(expected, shop.takeBack(reference, it -> it.payment("pi_1")));
        }
    }

    @Test
    void aRefusalNamesTheUnpaidCartThatIsInTheWay() {
        var held = assertInstanceOf(Held.class, shop.hold("laptop", "ada", pairs(2)));
        var unpaid = assertInstanceOf(Refused.class, shop.hold("phone", "ada", pairs(1)));
        assertEquals(List.of("limit_reached", "laptop"), List.of(unpaid.reason(), unpaid.unpaidCart()));
        assertInstanceOf(Sold.class, shop.settle(held.reference(), "pi_1"));
        var paid = assertInstanceOf(Refused.class, shop.hold("phone", "ada", pairs(1)));
        var plain = new Refused("limit_reached", paid.message(), paid.items(), null, null, null, null);
        assertEquals(plain, paid);
    }

    /** The attempts of one process are given up through any of its clients. */
    @Test
    void aDelayedAttemptUndoesNoLaterEdit() throws IOException {
        var loopback = InetAddress.getLoopbackAddress();
        var buffer = new byte[4096];
        int length;
        try (var stalled = new ServerSocket(0, 9, loopback);
                var hasty = new Client("http://127.0.0.1:" + stalled.getLocalPort(),
                    options -> options.timeout(Duration.ofSeconds(2)))) {
            assertThrows(SluiceException.OutcomeUnknown.class,
                () -> new Shop(hasty).hold("late", "ada", pairs(1)));
            try (var first = stalled.accept()) {
                length = first.getInputStream().read(buffer);
            }
        }
        assertInstanceOf(Held.class, shop.hold("late", "ada", pairs(1)));
        assertInstanceOf(Released.class, shop.release("late", "ada"));
        try (var late = new Socket(loopback, URI.create(sluice.url()).getPort())) {
            late.getOutputStream().write(buffer, 0, length);
            String reply = new String(buffer, 0, late.getInputStream().read(buffer), StandardCharsets.UTF_8);
            assertTrue(reply.contains("\"code\":\"changed\""), reply);
        }
        assertEquals(new EmptyCart(), shop.show("late"));
    }

    /** Each bit chooses one. */
    private CompletableFuture<HoldResult> holdWithFeatures(int bits) {
        String name = ((bits & 1) == 0 ? "twin" : "ö/\"\\") + bits;
        var items = List.of(new Item("77", bits & 2), new Item("MUG", 1), new Item("NONE", bits & 4));
        return shop.async().hold(name, name, items, options -> {
            if ((bits & 8) != 0) {
                options.deals(List.of("MUG"));
            }
            if ((bits & 16) != 0) {
                options.note(name).revision(3);
            }
        });
    }

    private void apply(String drop) throws IOException {
        sluice.apply(Files.writeString(folder.resolve("drop.toml"), drop));
    }

    /** An offer comes from a cache. */
    private OnSale awaitOpening(String product) throws InterruptedException {
        while (true) {
            if (shop.offer(product) instanceof OnSale offer) {
                return offer;
            }
            Thread.sleep(100);
        }
    }

    private String awaitTicket(String drop, String user) throws InterruptedException {
        String place = client.join(drop, user).place();
        while (true) {
            var claim = client.claim(drop, user, place);
            if (claim.status() == Status.ADMITTED) {
                return claim.ticket();
            }
            Thread.sleep(100);
        }
    }

    private String hold(String user, int units) {
        return assertInstanceOf(Held.class, shop.hold(user, user, pairs(units))).reference();
    }

    private NotOnSale notOnSale(String product) {
        return assertInstanceOf(NotOnSale.class, shop.offer(product));
    }

    private static List<Item> pairs(int units) {
        return List.of(new Item(SHOE, units));
    }
}
