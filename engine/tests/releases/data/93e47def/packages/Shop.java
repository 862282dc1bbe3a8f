import java.time.Duration;
import java.util.List;
import java.util.Objects;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.Item;
import sluice.client.Status;

/** A shop that was written against 93e47def. SHOP names its product and its sale. */
class Shop {
    private static final String SHOP = System.getenv("SHOP");
    private static final Duration MINUTE = Duration.ofMinutes(1);

    public static void main(String[] args) {
        try (var client = new Client(System.getenv("SLUICE_NODES"), o -> o.timeout(MINUTE).attemptTimeout(MINUTE))) {
            expect(true, client.pauseDrop(SHOP, o -> o.message("Soon")).ok());
            expect("Soon", hold(client, 1).message());
            expect(true, client.resumeDrop(SHOP).ok());
            expect(Status.RESERVED, hold(client, 3).status());
            expect(Status.CHANGED, hold(client, 2).status());
            expect(Status.CHANGED, client.confirmCart(SHOP, "ada", units(2)).status());
            Answer sale = client.confirmCart(SHOP, "ada", units(3));
            expect(Status.CONFIRMED, sale.status());
            expect(true, client.returnOnce(sale.id(), "parcel", o -> o.items(units(1)).writeOff(true)).ok());
            expect(true, client.showDrop("never").isEmpty());
        }
    }

    /** Each revision of the cart has one more unit. */
    private static Answer hold(Client client, int revision) {
        String ticket = client.ticket(SHOP, "ada").ticket();
        return client.holdCart(
                SHOP, "ada", units(revision), o -> o.ticket(ticket).revision(revision).holdMs(600_000).note("gift"));
    }

    private static List<Item> units(int quantity) {
        return List.of(new Item(SHOP, quantity));
    }

    private static void expect(Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new AssertionError("expected " + expected + ", got " + found);
        }
    }
}
