package sluice.spring;

import java.io.File;
import java.time.Duration;
import java.util.List;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The settings below {@code sluice} in {@code application.yml}.
 *
 * @param nodes URLs of the HTTP ports of the nodes.
 * @param token Token of the account, if the cluster has accounts.
 * @param caFile PEM file with the only certificate authorities to trust.
 * @param timeout How long a call is retried.
 */
@ConfigurationProperties("sluice")
public record SluiceProperties(
        @DefaultValue List<String> nodes,
        String token,
        File caFile,
        @DefaultValue("5s") Duration timeout) {
    /** Leaves the token out. */
    @Override
    public String toString() {
        return "SluiceProperties" + nodes;
    }
}
