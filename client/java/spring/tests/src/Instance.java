package shop;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionTemplate;

/** A running application without a web server. */
record Instance(ConfigurableApplicationContext context, JdbcTemplate database) {
    @EnableAutoConfiguration
    static class Application {}

    static Instance start(String node, String database, List<String> settings, Class<?>... beans) {
        var all = new ArrayList<>(settings);
        all.addAll(List.of("--sluice.nodes=" + node, "--sluice.timeout=20s",
                "--spring.datasource.url=jdbc:h2:mem:" + database + ";LOCK_TIMEOUT=60000",
                "--spring.main.web-application-type=none", "--logging.level.root=error",
                "--spring.main.banner-mode=off", "--spring.lifecycle.timeout-per-shutdown-phase=2s"));
        var application = new SpringApplication(Application.class);
        application.addPrimarySources(List.of(beans));
        var context = application.run(all.toArray(String[]::new));
        return new Instance(context, context.getBean(JdbcTemplate.class));
    }

    void commit(Runnable work) {
        transact(transaction -> work.run());
    }

    void rollBack(Runnable work) {
        transact(transaction -> {
            work.run();
            transaction.setRollbackOnly();
        });
    }

    private void transact(Consumer<TransactionStatus> work) {
        new TransactionTemplate(context.getBean(PlatformTransactionManager.class)).executeWithoutResult(work);
    }
}
