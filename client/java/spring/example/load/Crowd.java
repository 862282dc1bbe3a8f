import static io.gatling.javaapi.core.CoreDsl.atOnceUsers;
import static io.gatling.javaapi.core.CoreDsl.global;
import static io.gatling.javaapi.core.CoreDsl.scenario;
import static io.gatling.javaapi.http.HttpDsl.http;
import static io.gatling.javaapi.http.HttpDsl.status;

import io.gatling.javaapi.core.Simulation;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/**
 * A plan for Gatling: a crowd buys one product, and the orders in MySQL must then equal its stock. Each
 * buyer clicks twice. Its properties are {@code shop}, {@code database}, {@code sku}, {@code stock} and
 * {@code buyers}.
 */
public class Crowd extends Simulation {
    private static final int CONNECTIONS = 64;
    private static final String SKU = System.getProperty("sku");
    private static final int STOCK = Integer.getInteger("stock");
    private static final int CLICKS = 2 * Integer.getInteger("buyers") / CONNECTIONS * CONNECTIONS;

    private final AtomicInteger clicks = new AtomicInteger();
    private final AtomicInteger wins = new AtomicInteger();
    private final AtomicLong firstClick = new AtomicLong();
    private final AtomicLong lastWin = new AtomicLong();
    private final AtomicLong lastAnswer = new AtomicLong();

    public Crowd() {
        var click = http("buy").post(session -> {
            firstClick.compareAndSet(0, System.nanoTime());
            return "/buy/" + SKU + "?user=buyer" + clicks.getAndIncrement() / 2;
        });
        var counted = status().transform(code -> {
            lastAnswer.set(System.nanoTime());
            if (code == 201) {
                wins.incrementAndGet();
                lastWin.set(System.nanoTime());
            }
            return code;
        });
        var buyer = scenario("crowd").repeat(CLICKS / CONNECTIONS).on(click.check(counted.in(201, 409)));
        setUp(buyer.injectOpen(atOnceUsers(CONNECTIONS)))
                .protocols(http.baseUrl(System.getProperty("shop")).disableWarmUp())
                .assertions(global().failedRequests().count().is(0L));
    }

    @Override
    public void after() {
        long deadline = System.nanoTime() + 120_000_000_000L;
        while (countOrders() < STOCK && System.nanoTime() < deadline) {
            LockSupport.parkNanos(100_000_000);
        }
        if (wins.get() != STOCK || countOrders() != STOCK) {
            throw new IllegalStateException(wins + " winners, " + countOrders() + " orders, stock " + STOCK);
        }
        double seconds = (lastAnswer.get() - firstClick.get()) / 1e9;
        System.out.println("{\"requests_per_second\":" + CLICKS / seconds
                + ",\"sold_out_after_s\":" + (lastWin.get() - firstClick.get()) / 1e9 + "}");
    }

    private static int countOrders() {
        try (var database = DriverManager.getConnection(System.getProperty("database"));
                var query = database.prepareStatement("select count(*) from orders where sku = ?")) {
            query.setString(1, SKU);
            var result = query.executeQuery();
            result.next();
            return result.getInt(1);
        } catch (SQLException error) {
            throw new IllegalStateException(error);
        }
    }
}
