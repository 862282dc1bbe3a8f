package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.dao.ConcurrencyFailureException;
import org.springframework.dao.DuplicateKeyException;
import org.springframework.transaction.annotation.Propagation;
import sluice.client.BuyerKeys;
import sluice.client.Item;
import sluice.client.SluiceException;
import sluice.client.Status;

/** Two instances of a shop roll back transactions, and Sluice must agree with their database. */
@EnabledIfSystemProperty(named = "thorough", matches = "true",
        disabledReason = "the gate runs these tests with the released application")
class RollbackTest {
    private static final Executor NEW_THREAD = task -> new Thread(task).start();

    private static OldNode node;
    private static Instance one;
    private static Instance two;

    private final String id = UUID.randomUUID().toString();
    private final String sku = "SKU-" + id;

    @BeforeAll
    static void start(@TempDir Path folder) throws Exception {
        node = OldNode.start(folder);
        one = Instance.start(node.url(), "rollbacks", List.of(), Orders.class);
        var smallPool = List.of("--spring.datasource.hikari.maximum-pool-size=1");
        two = Instance.start(node.url(), "rollbacks", smallPool, Orders.class);
    }

    @AfterAll
    static void stop() {
        one.context().close();
        two.context().close();
        node.stop();
    }

    @BeforeEach
    void putProduct() {
        one.sluice().putProduct(sku, 200);
    }

    @Test
    void generatedHistoriesAgreeWithTheDatabase() {
        for (long seed = 0; seed < Long.getLong("seeds", 5); seed++) {
            new History(one, seed).check();
        }
    }

    @Test
    void eachDoubleClickGetsItsUnit() {
        for (int round = 0; round < 200; round++) {
            String order = "click-" + round;
            var together = new Phaser(2);
            var shops = Stream.of(one, round % 2 == 0 ? one : two);
            var clicks = shops.map(it -> CompletableFuture.runAsync(() -> {
                together.arriveAndAwaitAdvance();
                it.orders().checkOut(order, sku, "ann");
            }, NEW_THREAD));
            var both = CompletableFuture.allOf(clicks.toArray(CompletableFuture<?>[]::new));
            var error = assertThrows(RuntimeException.class, both::join);
            assertEquals(DuplicateKeyException.class, error.getCause().getClass());
            assertEquals(Status.CONFIRMED, two.pay(order), order);
        }
    }

    @Test
    void theClickThatMakesTheHoldMayLoseTheInsert() {
        assertThrows(DuplicateKeyException.class, () -> one.commit(() -> {
            one.sluice().reserve(sku, "ann", 1, options -> options.id(id));
            CompletableFuture.runAsync(() -> checkOut(two), NEW_THREAD).join();
            one.database().update("insert into orders values (?, 'held')", id);
        }));
        assertEquals(Status.CONFIRMED, one.pay(id));
    }

    @Test
    void aClickCannotCommitAHoldThatWasRolledBack() {
        var rollBack = begin(() -> one.sluice().reserve(sku, "ann", 1, options -> options.id(id)));
        assertThrows(ConcurrencyFailureException.class, () -> two.commit(() -> {
            checkOut(two);
            rollBack.run();
        }));
        assertEquals(List.of(), two.database().queryForList("select * from orders where id = ?", id));
        assertEquals(200, one.sluice().showProduct(sku).orElseThrow().free());
    }

    @Test
    void aCartThatAnotherTabHasCommittedStays() {
        for (int units = 1; units <= 2; units++) {
            var items = items(units);
            var rollBack = begin(() -> one.sluice().holdCart(id, "ann", items));
            two.commit(() -> two.sluice().holdCart(id, "ann", items));
            rollBack.run();
            assertEquals(200 - units, one.sluice().showProduct(sku).orElseThrow().free());
        }
    }

    @Test
    void aLoginWithASmallerCartIsUndone() {
        one.rollBack(() -> one.sluice().holdCart(id, "guest", items(1)));
        String hold = one.sluice().holdCart(id, "guest", items(3)).id();
        assertEquals(id + "#2", hold);
        one.rollBack(() -> assertTrue(one.sluice().holdCart(id, "ann", items(2)).ok()));
        assertEquals(Status.CONFIRMED, one.sluice().confirmCart(id, "guest", items(3)).status());
    }

    @Test
    void aLatePaymentFindsItsFoldedOrderOrIsRefunded() {
        one.database().update("insert into orders values ('folded', 'held'), ('unpaid', 'held')");
        assertEquals(Status.CONFIRMED, one.pay("folded"));
        one.pay("unpaid");
        String sql = "select state from orders where id in ('folded', 'unpaid') order by id";
        assertEquals(List.of("sold", "refund"), one.database().queryForList(sql, String.class));
    }

    @Test
    void aPaymentForAnIdThatIsTooOldForgottenOrRefusedIsRefunded() throws Exception {
        assertEquals(Status.INSUFFICIENT, one.sluice().reserve(sku, "ann", 201, it -> it.id(id)).status());
        for (String order : List.of(node.oldId(), "forgotten", id)) {
            two.database().update("insert into orders values (?, 'held')", order);
            two.orders().pay(order);
            String sql = "select state from orders where id = ?";
            StarterTest.await(() -> "refund".equals(two.database().queryForObject(sql, String.class, order)));
        }
    }

    @Test
    void aCartGoesOnAfterTheCancelOfARollbackWasLost() {
        var test = Thread.currentThread();
        var isAway = new AtomicBoolean(true);
        one.sluice().addObserver(call -> {
            boolean isUndo = Thread.currentThread() == test && call.operation().equals("cancel");
            if (isUndo && isAway.getAndSet(false)) {
                throw new SluiceException.Unavailable("expected by the test", id);
            }
            return (answer, error) -> {};
        });
        Runnable hold = () -> assertTrue(one.sluice().holdCart(id, "ann", items(1)).ok());
        one.rollBack(hold);
        assertThrows(ConcurrencyFailureException.class, () -> one.commit(hold));
        one.commit(hold);
    }

    @Test
    void aPaymentInANestedRollbackConfirmsNothing() {
        checkOut(one);
        var payment = new CompletableFuture<CompletableFuture<?>>();
        one.commit(() -> one.transact(Propagation.NESTED, nested -> {
            payment.complete(one.orders().pay(id));
            nested.setRollbackOnly();
        }));
        assertTrue(payment.join().isCancelled());
        assertEquals(Status.RESERVED, one.sluice().showReservation(id).status());
    }

    @Test
    void aChangeIsUndoneEvenAfterAnInterrupt() {
        checkOut(one);
        one.rollBack(() -> {
            change(one, 5, 2);
            Thread.currentThread().interrupt();
        });
        assertTrue(Thread.interrupted());
        assertSells(1);
    }

    @Test
    void theNoteAndTheKeysComeBack() {
        var first = List.of(BuyerKeys.of("s".repeat(32), "card", "1"));
        var second = List.of(BuyerKeys.of("s".repeat(32), "card", "2"));
        assertTrue(one.sluice().reserve(sku, "ann", 1, it -> it.id(id).note("first").keys(first)).ok());
        one.rollBack(() -> assertTrue(
                one.sluice().change(id, "ann", items(1), 2, it -> it.note("second").keys(second)).ok()));
        var order = one.sluice().showOrder(id).orElseThrow();
        assertEquals("first", order.note());
        assertEquals(first, order.keys());
    }

    @Test
    void aChangeThatAnotherClickHasRepeatedOrReplacedStays() {
        checkOut(one);
        var rollBack = begin(() -> change(one, 5, 2));
        two.commit(() -> change(two, 5, 2));
        rollBack.run();
        assertEquals(items(5), one.itemsInSluice(id));

        rollBack = begin(() -> change(one, 6, 3));
        two.commit(() -> change(two, 7, 4));
        rollBack.run();
        assertSells(7);
    }

    @Test
    void aMoveThatAnotherClickHasRepeatedStays() {
        checkOut(one);
        var rollBack = begin(() -> one.sluice().moveHold(id, "ann", "bob"));
        two.commit(() -> two.sluice().moveHold(id, "ann", "bob"));
        rollBack.run();
        assertEquals("bob", one.sluice().showOrder(id).orElseThrow().user());
    }

    @Test
    void anOrderWhoseUnitsWereTakenBeforeTheRollbackIsRefunded() {
        checkOut(one);
        change(one, 5, 2);
        var rollBack = begin(() -> change(one, 1, 3));
        assertTrue(two.sluice().reserve(sku, "bob", 199).ok());
        rollBack.run();
        assertEquals(Status.CANCELLED, one.pay(id));
    }

    @Test
    void aRollbackDoesNotBringBackAChangeThatWasRolledBack() {
        checkOut(one);
        var rollBack = begin(() -> change(one, 5, 2));
        two.rollBack(() -> {
            change(two, 6, 3);
            rollBack.run();
        });
        assertEquals(Status.CANCELLED, one.pay(id));
    }

    @Test
    void aChangeThatWasBroughtBackIsNotSoldAfterItsRollback() {
        checkOut(one);
        var rollBack = begin(() -> change(one, 5, 2));
        two.rollBack(() -> change(two, 6, 3));
        rollBack.run();
        assertEquals(Status.CANCELLED, one.pay(id));
    }

    /** Does the work in a transaction of the first instance, and returns what rolls it back. */
    private static Runnable begin(Runnable work) {
        var worked = new CompletableFuture<Void>();
        var mayEnd = new CompletableFuture<Void>().orTimeout(1, TimeUnit.MINUTES);
        var ended = CompletableFuture.runAsync(() -> one.rollBack(() -> {
            work.run();
            worked.complete(null);
            mayEnd.join();
        }), NEW_THREAD);
        CompletableFuture.anyOf(worked, ended).join();
        return () -> {
            mayEnd.complete(null);
            ended.join();
        };
    }

    private void checkOut(Instance shop) {
        assertTrue(shop.orders().checkOut(id, sku, "ann").ok());
    }

    private void change(Instance shop, int units, long version) {
        assertEquals(Status.RESERVED, shop.sluice().change(id, "ann", items(units), version).status());
    }

    private void assertSells(int units) {
        assertEquals(Status.CONFIRMED, one.pay(id));
        assertEquals(items(units), one.itemsInSluice(id));
    }

    private List<Item> items(int units) {
        return List.of(new Item(sku, units));
    }
}
