package sluice.spring;

import java.util.function.Supplier;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import sluice.client.CallObserver;
import sluice.client.Client;
import sluice.shop.Shop;

/** Creates the client from {@link SluiceProperties}, and what fits the libraries of the application. */
@AutoConfiguration
@EnableConfigurationProperties(SluiceProperties.class)
public class SluiceAutoConfiguration {
    /** Gives an observer to each client that is a bean, also to those of the application. */
    private record ClientProcessor(Supplier<CallObserver> observer) implements BeanPostProcessor {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
            if (bean instanceof Client client) {
                client.addObserver(observer.get());
            }
            return bean;
        }
    }

    @Bean
    @ConditionalOnMissingBean
    Client sluiceClient(SluiceProperties settings, ObjectProvider<CallObserver> observers) {
        if (settings.nodes().isEmpty()) {
            throw new IllegalStateException(
                    "set sluice.nodes to the HTTP ports of Sluice, such as http://127.0.0.1:7380");
        }
        return new Client(String.join(",", settings.nodes()), options -> {
            options.token(settings.token()).timeout(settings.timeout());
            if (settings.caFile() != null) {
                options.caFile(settings.caFile().toPath());
            }
            observers.orderedStream().forEach(options::observer);
        });
    }

    /** An application may have its own bean with the name {@code shop} or {@code sluiceShop}. */
    @Bean("sluice.shop.Shop")
    @ConditionalOnMissingBean
    Shop sluiceShop(Client client) {
        return new Shop(client);
    }

    @Bean
    SluiceListeners sluiceListeners(Client client, ConfigurableListableBeanFactory beans) {
        return new SluiceListeners(client, beans);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "io.micrometer.core.instrument.MeterRegistry")
    static class Metrics {
        @Bean
        SluiceMetrics sluiceMetrics() {
            return new SluiceMetrics();
        }

        @Bean
        static BeanPostProcessor sluiceClientMetrics(ObjectProvider<SluiceMetrics> metrics) {
            return new ClientProcessor(metrics::getObject);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
    static class HealthOfBoot3 {
        @Bean
        org.springframework.boot.actuate.health.HealthIndicator sluiceHealthIndicator(
                Client client, SluiceListeners listeners) {
            return () -> {
                var health = SluiceHealth.check(client, listeners);
                return org.springframework.boot.actuate.health.Health.status(health.status())
                        .withDetails(health.details()).build();
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
    static class HealthOfBoot4 {
        @Bean
        org.springframework.boot.health.contributor.HealthIndicator sluiceHealthIndicator(
                Client client, SluiceListeners listeners) {
            return () -> {
                var health = SluiceHealth.check(client, listeners);
                return org.springframework.boot.health.contributor.Health.status(health.status())
                        .withDetails(health.details()).build();
            };
        }
    }
}
