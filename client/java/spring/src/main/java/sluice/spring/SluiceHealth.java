package sluice.spring;

import java.time.Duration;
import java.util.Map;
import sluice.client.Client;
import sluice.client.SluiceException;
import sluice.client.Status;

/** The health of the connection, in a form that suits Boot 3 and Boot 4. */
record SluiceHealth(String status, Map<String, String> details) {
    /** A leader is elected within this time. */
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** Only a leader answers the read, whether or not the product exists. */
    static SluiceHealth check(Client client, SluiceListeners listeners) {
        Map<String, String> failures = listeners.failures();
        if (!failures.isEmpty()) {
            return new SluiceHealth("DOWN", failures);
        }
        try {
            client.showProduct("health", options -> options.timeout(TIMEOUT));
            return new SluiceHealth("UP", Map.of());
        } catch (SluiceException error) {
            boolean mayNotRead = error instanceof SluiceException.Rejected rejected
                    && rejected.answer().status() == Status.FORBIDDEN;
            return new SluiceHealth(mayNotRead ? "UNKNOWN" : "DOWN", Map.of("error", error.getMessage()));
        }
    }
}
