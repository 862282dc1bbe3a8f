import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import sluice.client.Item;
import sluice.client.SluiceException.Rejected;
import sluice.client.Status;
import sluice.client.testing.SluiceServer;

@EnabledIfEnvironmentVariable(named = "SLUICE_RELEASE_BINARY", matches = ".+",
    disabledReason = "a thorough check builds the server of a release")
class OlderNodeTest {
    private static final List<Item> CAP = List.of(new Item("CAP", 1));

    @Test
    void aShopAsksForAnUpgradeAndHoldsNothing() {
        try (var old = SluiceServer.start(Path.of(System.getenv("SLUICE_RELEASE_BINARY")))) {
            old.client().putProduct("CAP", 100);
            var alone = assertThrows(Rejected.class, () -> old.shop().hold("A-1", "ada", CAP));
            assertEquals(Status.NEEDS_UPGRADE, alone.answer().status());
            assertTrue(alone.getMessage().contains("0.1.2"), alone.getMessage());
            var async = old.shop().async();
            var calls = new ArrayList<CompletableFuture<?>>();
            for (int nth = 0; nth < 30; nth++) {
                calls.add(async.hold("cart-" + nth, "ada", CAP));
                calls.add(async.hold("deal-" + nth, "ada", CAP, it -> it.deals(List.of("CAP"))));
                calls.addAll(List.of(async.show("A-1"), async.settle("reference", "pi_1")));
            }
            for (var call : calls) {
                var error = assertThrows(CompletionException.class, call::join).getCause();
                assertEquals(alone.getMessage(), error.getMessage());
            }
            assertEquals(100, old.client().showProduct("CAP").orElseThrow().free());
        }
    }
}
