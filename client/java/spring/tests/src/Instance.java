package shop;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.support.TransactionTemplate;
import sluice.client.Client;
import sluice.client.Item;
import sluice.client.Status;

/** An instance of the shop. It shares only the node and the database with the others. */
record Instance(ConfigurableApplicationContext context, Client sluice, JdbcTemplate database) {
    @EnableAutoConfiguration
    static class Application {}

    static Instance start(String node, String database, List<String> settings, Class<?>... beans) {
        var all = new ArrayList<>(settings);
        all.addAll(List.of("--sluice.nodes=" + node, "--sluice.timeout=20s", "--sluice.repair-interval=50ms",
                "--spring.datasource.url=jdbc:h2:mem:" + database + ";LOCK_TIMEOUT=60000",
                "--spring.main.web-application-type=none", "--logging.level.root=error",
                "--spring.main.banner-mode=off", "--spring.lifecycle.timeout-per-shutdown-phase=2s"));
        var application = new SpringApplication(Application.class);
        application.addPrimarySources(List.of(beans));
        var context = application.run(all.toArray(String[]::new));
        return new Instance(context, context.getBean(Client.class), context.getBean(JdbcTemplate.class));
    }

    Orders orders() {
        return context.getBean(Orders.class);
    }

    CartOrders carts() {
        return context.getBean(CartOrders.class);
    }

    void transact(Propagation propagation, Consumer<TransactionStatus> work) {
        var template = new TransactionTemplate(context.getBean(PlatformTransactionManager.class));
        template.setPropagationBehavior(propagation.value());
        template.executeWithoutResult(work);
    }

    void commit(Runnable work) {
        transact(Propagation.REQUIRES_NEW, transaction -> work.run());
    }

    void rollBack(Runnable work) {
        transact(Propagation.REQUIRES_NEW, transaction -> {
            work.run();
            transaction.setRollbackOnly();
        });
    }

    Status pay(String id) {
        return orders().pay(id).orTimeout(1, TimeUnit.MINUTES).join().status();
    }

    List<Item> itemsInSluice(String id) {
        return sluice.showOrder(id).orElseThrow().items().stream()
                .map(item -> new Item(item.product(), item.quantity())).toList();
    }
}
