package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.micrometer.core.instrument.MeterRegistry;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import sluice.client.Client;
import sluice.client.Item;
import sluice.client.testing.SluiceServer;
import sluice.shop.*;
import sluice.spring.SluiceListener;

/** Runs an application with a real node and a real database. */
class StarterTest {
    /** The listener fails at the first event of each of these products. */
    private static final Set<String> FAILING = ConcurrentHashMap.newKeySet();

    private static OldNode node;
    private static ConfigurableApplicationContext application;

    private final Shop shop = application.getBean(Shop.class);

    @EnableAutoConfiguration
    @Import(Parcels.class)
    static class Warehouse {}

    static class Parcels {
        private final JdbcTemplate database;

        Parcels(JdbcTemplate database) {
            this.database = database;
            database.execute("create table parcels (sequence bigint primary key, id text)");
        }

        /** A failed attempt that was not rolled back would block the next one with its row. */
        @SluiceListener(group = "shipping")
        @Transactional
        public void ship(ItemSold item) {
            database.update("insert into parcels values (?, ?)", item.sequence(), item.order());
            if (FAILING.remove(item.product())) {
                Thread.currentThread().interrupt();
                throw new AssertionError("expected by the test");
            }
        }
    }

    @EnableAutoConfiguration
    static class OwnClient {
        @Bean
        Client client(@Value("${sluice.nodes}") String nodes) {
            return new Client(nodes, options -> options.timeout(Duration.ofMinutes(1)));
        }
    }

    @BeforeAll
    static void start(@TempDir Path folder) throws Exception {
        node = OldNode.start(folder);
        application = SpringApplication.run(Warehouse.class, settings(node.url(), "shop"));
    }

    @AfterAll
    static void stop() {
        application.close();
        node.stop();
    }

    @Test
    void aPaidOrderIsSoldShippedAndCounted() throws Exception {
        sellOnlyUnit("P-1", "SHOE");
        assertInstanceOf(Refused.class, shop.hold("P-2", "bob", List.of(new Item("SHOE", 1))));
        await(() -> parcels().containsAll(List.of("P-1#1", "folded#1", "forgotten#1")));
        var calls = application.getBean(MeterRegistry.class).get("sluice.calls");
        assertEquals(1, calls.tags("operation", "holdCart", "outcome", "insufficient").timer().count());
        assertTrue(health(application).contains("\"sluice\":{\"status\":\"UP\""), health(application));
    }

    @Test
    void neitherAnErrorNorAnInterruptEndsAListener() throws Exception {
        FAILING.add("CAP");
        sellOnlyUnit("E-1", "CAP");
        await(() -> parcels().contains("E-1#1"));
        assertEquals(Set.of(), FAILING);
    }

    @Test
    void theClientOfTheApplicationHasMetricsAndHealth() throws Exception {
        ConfigurableApplicationContext own;
        try (var sluice = SluiceServer.start()) {
            own = SpringApplication.run(OwnClient.class, settings(sluice.url(), "own"));
            assertEquals(new EmptyCart(), own.getBean(Shop.class).show("A-1"));
        }
        try (own) {
            var calls = own.getBean(MeterRegistry.class).get("sluice.calls");
            assertEquals(1, calls.tags("operation", "showCart").timer().count());
            assertTrue(health(own).contains("\"status\":\"DOWN\""), health(own));
        }
    }

    @Test
    void aMissingSettingIsNamed() {
        String[] flags = {"--spring.main.web-application-type=none", "--logging.level.root=off"};
        var error = assertThrows(RuntimeException.class, () -> SpringApplication.run(Warehouse.class, flags));
        assertTrue(NestedExceptionUtils.getMostSpecificCause(error).getMessage().contains("sluice.nodes"));
    }

    private void sellOnlyUnit(String cart, String sku) {
        node.client().putProduct(sku, 1);
        var held = assertInstanceOf(Held.class, shop.hold(cart, "ann", List.of(new Item(sku, 1))));
        assertInstanceOf(Sold.class, shop.settle(held.reference(), "pi_" + cart));
    }

    private static String[] settings(String nodes, String database) {
        return new String[] {
            "--sluice.nodes=" + nodes, "--sluice.timeout=20s", "--server.port=0",
            "--server.address=127.0.0.1", "--spring.datasource.url=jdbc:h2:mem:" + database,
            "--management.endpoint.health.show-components=always", "--logging.level.root=error",
            "--spring.main.banner-mode=off", "--spring.lifecycle.timeout-per-shutdown-phase=2s",
        };
    }

    private static List<String> parcels() {
        return application.getBean(JdbcTemplate.class).queryForList("select id from parcels", String.class);
    }

    private static String health(ConfigurableApplicationContext context) throws Exception {
        String port = context.getEnvironment().getProperty("local.server.port");
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/actuator/health"));
        return HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString()).body();
    }

    static void await(Callable<Boolean> isTrue) throws Exception {
        for (int attempt = 0; !isTrue.call(); attempt++) {
            assertTrue(attempt < 2400, "the condition never became true");
            Thread.sleep(50);
        }
    }
}
