import java.time.Duration;
import java.util.List;
import java.util.Objects;
import sluice.client.Client;
import sluice.client.Item;
import sluice.shop.*;

/** A shop that was written against 0cc466a9. SHOP names its product and its sale. */
class Shop {
    private static final String SHOP = System.getenv("SHOP");
    private static final String MUG = SHOP + "-mug";
    private static final Duration MINUTE = Duration.ofMinutes(1);

    public static void main(String[] args) {
        try (var client = new Client(System.getenv("SLUICE_NODES"), o -> o.timeout(MINUTE).attemptTimeout(MINUTE))) {
            String file = "drop = '" + MUG + "'\nproducts." + MUG + ".stock = 1";
            expect("added", client.applyDrop(file, o -> o.dryRun(true)).effects().get(0).code());
            client.putProduct(MUG, 1);
            expect(false, client.deliver(MUG, "note-1", 1).repeated());
            expect(true, client.deliver(MUG, "note-1", 1).repeated());
            payTwice(new sluice.shop.Shop(client), client.ticket(SHOP, "ada").ticket());
        }
    }

    private static void payTwice(sluice.shop.Shop shop, String ticket) {
        var held = (Held) shop.hold(SHOP, "ada", List.of(new Item(SHOP, 1)), o -> o.ticket(ticket));
        expect(true, shop.settle(held.reference(), "pay-1") instanceof Sold);
        var back = shop.takeBack(held.reference(), o -> o.failedPayment("pay-1").writeOff(true));
        expect(true, back instanceof TakenBack);
        expect(true, shop.settle(held.reference(), "pay-1") instanceof Returned);
        var again = (Held) shop.hold(SHOP, "ada", List.of(new Item(SHOP, 2)), o -> o.ticket(ticket));
        expect(true, shop.settle(again.reference(), "pay-2") instanceof Sold);
    }

    private static void expect(Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new AssertionError("expected " + expected + ", got " + found);
        }
    }
}
