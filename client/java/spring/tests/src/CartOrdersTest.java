package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shop.StarterTest.await;

import io.micrometer.core.instrument.MeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.Event;
import sluice.client.Item;
import sluice.client.Status;
import sluice.spring.SluiceConfirms;

/** {@link CartOrders}, with its own client, lazy beans, and connections without auto-commit. */
@EnabledIfSystemProperty(named = "thorough", matches = "true",
        disabledReason = "the gate runs these tests with the released application")
class CartOrdersTest {
    /** Each runs once, before the step with its name. */
    private static final Map<String, Runnable> HOOKS = new ConcurrentHashMap<>();

    private static OldNode node;
    private static Instance shop;

    private final String id = UUID.randomUUID().toString();
    private final String sku = "SKU-" + id;
    private final String drop = "drop-" + id.substring(0, 18);

    static class OwnBeans {
        @Bean
        Client client(@Value("${sluice.nodes}") String nodes) {
            return new Client(nodes, options -> options.timeout(Duration.ofMinutes(1)));
        }
    }

    static class HookedOrders extends CartOrders {
        HookedOrders(Client sluice, SluiceConfirms confirms, JdbcTemplate database) {
            super(sluice, confirms, database);
        }

        @Override
        public List<String> find() {
            if (Thread.currentThread().getName().startsWith("sluice-")) {
                reach("find");
            }
            return super.find();
        }

        @Override
        public void ship(Event event) {
            reach("ship " + event.product());
            super.ship(event);
        }

        private static void reach(String step) {
            Runnable hook = HOOKS.remove(step);
            if (hook != null) {
                hook.run();
            }
        }
    }

    @BeforeAll
    static void start(@TempDir Path folder) throws Exception {
        node = OldNode.start(folder);
        var settings = List.of("--spring.datasource.hikari.auto-commit=false",
                "--spring.main.lazy-initialization=true",
                "--spring.sql.init.schema-locations=classpath:cart-orders.sql");
        shop = Instance.start(
                node.url(), "carts;MODE=PostgreSQL", settings, OwnBeans.class, HookedOrders.class);
    }

    @AfterAll
    static void stop() {
        shop.context().close();
        node.stop();
    }

    @BeforeEach
    void openDrop() throws Exception {
        node.openDrop(drop, List.of(sku), "stock = 100, quota = 5, limit = 4");
    }

    @Test
    void aDropAgreesWithAStockColumn() throws Exception {
        for (long seed = 0; seed < Long.getLong("seeds", 4); seed++) {
            Twins.compare(shop, node, seed);
        }
    }

    @Test
    void theClientOfTheShopHasRollbacksAndMetrics() {
        var calls = shop.context().getBean(MeterRegistry.class);
        shop.rollBack(() -> checkOut(id, 2));
        assertEquals(Status.CANCELLED, node.client().showReservation(id + "#1").status());
        assertTrue(calls.get("sluice.calls").tags("operation", "holdCart").timer().count() > 0);
    }

    @Test
    void aRollbackBringsBackAnEmptiedCart() {
        checkOut(id, 2);
        shop.rollBack(() -> List.of(3, 0, 1).forEach(units -> checkOut(id, units)));
        assertEquals(2, node.client().showProduct(sku).orElseThrow().held());
        checkOut(id, 2);
        checkOut(id, 0);
        assertEquals(0, node.client().showProduct(sku).orElseThrow().held());
    }

    @Test
    void aBuyerReadsASentenceAndAHoldCanBePaidInAPause() throws Exception {
        assertEquals("That is more than one customer may buy.", refusalOf(5));
        checkOut(id, 4);
        assertEquals("We do not have that many left.", refusalOf(2));
        node.client().pauseDrop(drop, options -> options.message("Back at ten."));
        assertEquals("Back at ten.", refusalOf(1));
        assertEquals("sold", pay(id, 4));
    }

    @Test
    void eachKindOfIdSells() throws Exception {
        for (String order : List.of("17", id, node.oldId(), "2027-000124/2 订单#3", "x".repeat(122))) {
            shop.rollBack(() -> checkOut(order, 1));
            checkOut(order, 1);
            assertEquals("sold", pay(order, 1));
        }
        assertSold(5);
    }

    @Test
    void aSecondChargeAndOneForAnEarlierCartAreRefunded() throws Exception {
        checkOut(id, 2);
        shop.carts().pay(id, "earlier", 100);
        checkOut(id, 1);
        shop.carts().pay(id, "earlier", 100);
        assertEquals("sold", pay(id, 1));
        shop.carts().pay(id, "second", 100);
        assertTrue(shop.carts().chargesToRefund().containsAll(List.of("earlier", "second")));
        assertFalse(shop.carts().chargesToRefund().contains(id));
    }

    /** As after a death between a change and its commit. */
    @Test
    void aPaymentSellsTheItemsOfTheDatabase() throws Exception {
        for (int held = 0; held <= 2; held++) {
            checkOut(id + held, 1);
            assertTrue(node.client().holdCart(id + held, "guest", items(held)).ok());
            assertEquals("sold", pay(id + held, 1));
        }
        assertSold(3);
    }

    /** A second process can be between its read of the order and its hold. */
    @Test
    void aRefundStaysWhenUnitsBecomeFree() throws Exception {
        checkOut(id, 2);
        node.client().holdCart(id, id, items(1));
        checkOut(id + "-rival", 4);
        assertEquals("refund", pay(id, 2));
        checkOut(id + "-rival", 0);
        assertFalse(confirmAgain(id).ok());
        assertSold(0);
    }

    @Test
    void aTransferForAForgottenCartIsSoldOrRefunded() throws Exception {
        storeOrder("unpaid-cart", "open");
        assertEquals("sold", pay("unpaid-cart", 3));
        storeOrder(id, "open");
        assertEquals("refund", pay(id, 3));
        assertSold(3);
    }

    @Test
    void aForgottenRefundOrSaleBuysNothing() throws Exception {
        storeOrder(id, "refund");
        assertThrows(CompletionException.class, () -> confirmAgain(id));
        storeOrder("forgotten-cart", "open");
        assertEquals("refund", pay("forgotten-cart", 3));
        assertSold(0);
    }

    @Test
    void anErrorOrAnInterruptEndsNeitherTheRepairNorAListener() throws Exception {
        HOOKS.put("find", () -> {
            throw new NoClassDefFoundError("expected by the test");
        });
        HOOKS.put("ship " + sku, () -> {
            Thread.currentThread().interrupt();
            throw new AssertionError("expected by the test");
        });
        await(() -> !HOOKS.containsKey("find"));
        storeOrder(id, "paid");
        String sql = "select quantity from parcels where hold = ?";
        await(() -> shop.database().queryForList(sql, Long.class, id + "#1").equals(List.of(3L)));
        assertEquals(Map.of(), HOOKS);
    }

    /** Each order has a buyer and a charge of the same name. */
    private void checkOut(String order, int units) {
        shop.carts().checkOut(order, order, items(units), 100 * units, null);
    }

    private String refusalOf(int units) {
        return assertThrows(Refusal.class, () -> checkOut(id + "-refused", units)).getMessage();
    }

    private void storeOrder(String order, String state) {
        shop.commit(() -> {
            String sql = "insert into orders values (?, ?, ?, 300, null, null)";
            shop.database().update(sql, order, state, order);
            shop.database().update("insert into items values (?, ?, 3)", order, sku);
        });
    }

    private static String pay(String order, int units) throws Exception {
        shop.carts().pay(order, order, 100 * units);
        await(() -> !shop.carts().find().contains(order));
        return shop.database().queryForObject("select state from orders where id = ?", String.class, order);
    }

    private static Answer confirmAgain(String order) {
        var settled = new CompletableFuture<CompletableFuture<Answer>>();
        shop.commit(() -> settled.complete(shop.context().getBean(SluiceConfirms.class).afterCommit(order)));
        return settled.join().orTimeout(2, TimeUnit.MINUTES).join();
    }

    private void assertSold(long units) {
        var product = node.client().showProduct(sku).orElseThrow();
        assertEquals(List.of(units, 0L), List.of(product.sold(), product.held()));
    }

    private List<Item> items(int units) {
        return List.of(new Item(sku, units));
    }
}
