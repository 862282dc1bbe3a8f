package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shop.StarterTest.await;

import io.micrometer.core.instrument.MeterRegistry;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.jdbc.core.JdbcTemplate;
import sluice.client.Item;
import sluice.shop.*;

/** The shop of the guide, with lazy beans, and connections without auto-commit. */
class CheckoutTest {
    private static OldNode node;
    private static Instance shop;

    private final Checkout checkout = shop.context().getBean(Checkout.class);
    private final Shop sluice = new Shop(node.client());
    private final Bank bank = shop.context().getBean(Bank.class);
    /** The name of the cart, its buyer, the drop and its product. */
    private final String id = "a" + UUID.randomUUID().toString().substring(0, 8);

    static class OwnBeans {
        @Bean({"sluiceShop", "shop"})
        String sluiceShop() {
            return "The bean of the starter must leave these names free.";
        }
    }

    /** A database that refuses a number of parcels. */
    @Primary
    static class Outage extends JdbcTemplate {
        final AtomicInteger left = new AtomicInteger();

        Outage(DataSource source) {
            super(source);
        }

        @Override
        public int update(String sql, Object... values) {
            if (sql.contains("parcels") && left.getAndUpdate(it -> Math.max(it - 1, 0)) > 0) {
                throw new IllegalStateException("the database is down");
            }
            return super.update(sql, values);
        }
    }

    /** Like Stripe, it refuses a known key with another amount. */
    static class Bank implements Provider {
        final Map<String, Long> amounts = new HashMap<>();
        final Map<String, String> states = new HashMap<>();

        @Override
        public String create(String reference, long cents) {
            assertEquals(cents, amounts.computeIfAbsent(reference, key -> cents));
            return "pi_" + reference;
        }

        @Override
        public Payment read(String id) {
            return new Payment(id.substring(3), !states.containsKey(id), "refunded".equals(states.get(id)));
        }

        @Override
        public boolean capture(String id) {
            if (states.replace(id, "slow", "authorised")) {
                throw new IllegalStateException("the provider has not answered");
            }
            states.replace(id, "authorised", "captured");
            return states.get(id).equals("captured");
        }

        @Override
        public void cancel(String id) {
            assertNotEquals("captured", states.put(id, "voided"));
        }
    }

    @BeforeAll
    static void start(@TempDir Path folder) throws Exception {
        node = OldNode.start(folder);
        var settings = List.of("--spring.datasource.hikari.auto-commit=false",
                "--spring.main.lazy-initialization=true",
                "--spring.sql.init.schema-locations=classpath:checkout.sql");
        shop = Instance.start(node.url(), "guide;MODE=PostgreSQL", settings,
                OwnBeans.class, Outage.class, Bank.class, Checkout.class);
        await(() -> node.client().showGroup("shipping").isPresent());
    }

    @AfterAll
    static void stop() {
        shop.context().close();
        node.stop();
    }

    @BeforeEach
    void openDrop() throws Exception {
        node.apply("""
                drop = "ID"
                opens = "2025-01-01T00:00:00Z"
                each_product.hold = "10m"
                payment_hold = "35m"
                products.ID.stock = 5
                products.ID-large.stock = 5
                groups.shipping.accepts_exchanges = true
                """.replace("ID", id));
    }

    @Test
    void aDoubleClickAndARepeatedWebhookMakeOneParcel() throws Exception {
        String payment = checkOut(id, 100);
        assertEquals(payment, checkOut(id, 100));
        assertEquals("You have not paid yet.", checkout.settle(payment));
        assertEquals("captured", pay(payment, "authorised"));
        assertThrows(Refusal.class, () -> checkOut(id, 100));
        assertEquals(List.of(id), paidParcels());
        var calls = shop.context().getBean(MeterRegistry.class).get("sluice.calls");
        assertTrue(calls.tags("operation", "settle", "outcome", "sold").timer().count() >= 2);
    }

    @Test
    void anotherSizeOrPriceGetsItsOwnPaymentAndOnlyTheFirstPaidOneIsKept() throws Exception {
        var payments = List.of(checkOut(id, 100), checkOut(id + "-large", 100), checkOut(id + "-large", 90));
        var states = payments.stream().map(payment -> pay(payment, "authorised")).toList();
        assertEquals(List.of("captured", "voided", "voided"), states);
        assertEquals(List.of(id), paidParcels());
    }

    @Test
    void theHoldOutlastsAPaymentPageOfHalfAnHour() {
        var held = assertInstanceOf(Held.class, sluice.hold(id, id, List.of(new Item(id, 1))));
        checkOut(id, 100);
        var kept = assertInstanceOf(HeldCart.class, sluice.show(id));
        assertTrue(kept.deadlineMs() >= held.deadlineMs() + 25 * 60_000, kept + " after " + held);
    }

    @Test
    void aParcelWaitsForItsCapture() throws Exception {
        String payment = checkOut(id, 100);
        assertThrows(IllegalStateException.class, () -> pay(payment, "slow"));
        assertEquals(List.of(), paidParcels());
        checkout.settle(payment);
        assertEquals(List.of(id), paidParcels());
    }

    @Test
    void aFailedCaptureFreesTheUnitAndShipsNothing() throws Exception {
        pay(checkOut(id, 100), "lapsed");
        assertEquals(List.of(), paidParcels());
        assertEquals(5, node.client().showProduct(id).orElseThrow().free());
    }

    @Test
    void anExchangeLeavesOneSizeAndAReturnNone() throws Exception {
        pay(checkOut(id, 100), "authorised");
        node.send("exchange", id + "#1", "--for", id + "-large", "--id", id + "-new");
        assertEquals(List.of(id + "-large"), paidParcels());
        node.send("return", id + "-new");
        assertEquals(List.of(), paidParcels());
    }

    @Test
    void anExchangeAfterATransferLeavesOneSize() throws Exception {
        pay(checkOut(id, 100), "authorised");
        node.send("transfer", id + "#1", "--to-user", id + "-friend", "--id", id + "-gift");
        node.send("exchange", id + "-gift", "--for", id + "-large", "--id", id + "-new");
        assertEquals(List.of(), paidParcels());
        assertEquals(List.of(id + "-large"), paidParcelsOf(id + "-friend"));
    }

    @Test
    void onlyTheRefundOfThePaymentThatHasBoughtStopsTheParcel() throws Exception {
        var payments = List.of(checkOut(id, 100), checkOut(id, 90));
        payments.forEach(payment -> pay(payment, "authorised"));
        pay(payments.get(1), "refunded");
        assertEquals(List.of(id), paidParcels());
        pay(payments.get(0), "refunded");
        assertEquals(List.of(), paidParcels());
        var product = node.client().showProduct(id).orElseThrow();
        assertEquals(List.of(4L, 0L), List.of(product.free(), product.sold()));
    }

    @Test
    void aParcelOutlastsManyFailuresOfItsListener() throws Exception {
        node.send("group", "create", "shipping", "--update", "--retry-delay=10ms", "--retry-delay-max=10ms");
        var failures = shop.context().getBean(Outage.class);
        failures.left.set(12);
        pay(checkOut(id, 100), "authorised");
        assertEquals(List.of(id), paidParcels());
        assertEquals(0, failures.left.get());
    }

    @Test
    void aPaymentForACartThatWasConfirmedIsLeftToStaff() throws Exception {
        String payment = checkOut(id, 100);
        node.send("confirm", id + "#1");
        assertEquals("authorised", pay(payment, "authorised"));
        String sql = "select payment from payments where state = 'unknown'";
        assertEquals(List.of(payment), shop.database().queryForList(sql, String.class));
    }

    /** To undo the hold with a cancel would refund this payment. */
    @Test
    void aRollbackLeavesAnEarlierPaymentItsGoods() throws Exception {
        String payment = checkOut(id, 100);
        sluice.release(id, id);
        shop.rollBack(() -> checkOut(id + "-large", 100));
        assertEquals("captured", pay(payment, "authorised"));
        assertEquals(List.of(id), paidParcels());
    }

    @Test
    void aBundleMakesOneParcelAndATrialNone() throws Exception {
        node.apply("""
                drop = "ID-sets"
                opens = "2099-01-01T00:00:00Z"
                products.ID-part.stock = 9
                products.ID-set = { stock = 3, contains = { ID-part = 2 } }
                """.replace("ID", id));
        node.run("drop", "try", id + "-sets", "--tester", id);
        String trial = checkout.checkOut(id + "-trial", id, List.of(new Item(id + "-set", 1)), 100, null);
        assertEquals("captured", pay(trial, "authorised"));
        node.run("drop", "try", id + "-sets", "--end", "--keep-orders");
        node.run("drop", "start", id + "-sets");
        pay(checkOut(id + "-set", 100), "authorised");
        assertEquals(List.of(id + "-set"), paidParcels());
    }

    @Test
    void onlyAnItemWithTheDealGetsItsPriceAndNeedsATurn() throws Exception {
        node.client().putProduct("KETTLE", 100);
        shop.commit(() -> shop.database().update("insert into prices values ('KETTLE', 4000)"));
        assertEquals(160_000, priceOfKettles("early", 40));
        String drop = "drop = 'kettles'\nusual_orders = true\nproducts.KETTLE = { quota = 2, limit = 1 }\n";
        node.apply(drop);
        node.run("drop", "start", "kettles");
        assertEquals(160_000, priceOfKettles("early", 40));
        assertThrows(Refusal.class, () -> priceOfKettles("early", 40, "KETTLE"));
        assertEquals(4000, priceOfKettles("ada", 1));
        assertEquals(2000, priceOfKettles("ada", 1, "KETTLE"));

        node.apply(drop + "[waiting_room]");
        assertEquals(4000, priceOfKettles("bob", 1));
        await(() -> sluice.offer("KETTLE").deal().room() != null);
        var refusal = assertThrows(Refusal.class, () -> priceOfKettles("bob", 1, "KETTLE"));
        assertEquals("/_sluice/rooms/kettles/wait", refusal.link);
        node.run("drop", "end", "kettles");
        assertThrows(Refusal.class, () -> priceOfKettles("late", 1, "KETTLE"));
        assertEquals(36_000, priceOfKettles("late", 9));
    }

    private long priceOfKettles(String buyer, int units, String... deals) {
        var items = List.of(new Item("KETTLE", units));
        String payment = checkout.checkOutWithDeals(buyer, buyer, items, List.of(deals), null);
        return bank.amounts.get(bank.read(payment).reference());
    }

    private String checkOut(String sku, long cents) {
        return checkout.checkOut(id, id, List.of(new Item(sku, 1)), cents, null);
    }

    /** The webhook comes twice. Returns the state at the provider. */
    private String pay(String payment, String state) {
        bank.states.put(payment, state);
        checkout.settle(payment);
        checkout.settle(payment);
        return bank.states.get(payment);
    }

    private List<Object> paidParcels() throws Exception {
        return paidParcelsOf(id);
    }

    private List<Object> paidParcelsOf(String buyer) throws Exception {
        await(() -> node.client().showGroup("shipping").filter(it -> it.cursor() == it.last()).isPresent());
        return checkout.paidParcels().stream().filter(row -> row.get("buyer").equals(buyer))
                .map(row -> row.get("sku")).toList();
    }
}
