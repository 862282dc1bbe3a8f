import java.time.Duration;
import java.util.List;
import java.util.Objects;
import sluice.client.Client;
import sluice.client.Item;
import sluice.shop.*;

/** A shop that was written against 126ceb9d. SHOP names its product and its sale. */
class Shop {
    private static final String SHOP = System.getenv("SHOP");
    private static final String LIST = SHOP + "-list";
    private static final Duration MINUTE = Duration.ofMinutes(1);

    public static void main(String[] args) {
        try (var client = new Client(System.getenv("SLUICE_NODES"), o -> o.timeout(MINUTE).attemptTimeout(MINUTE))) {
            var shop = new sluice.shop.Shop(client);
            purchase(shop, client.ticket(SHOP, "ada").ticket());
            waitForDeal(shop);
            expect(true, client.staffOrder("cy", List.of(new Item(LIST, 1)), "a gift").ok());
            shop.consume(SHOP, event -> {
                expect("pay-1", ((ItemSold) event).payment());
                client.close();
            });
        }
    }

    private static void purchase(sluice.shop.Shop shop, String ticket) {
        var items = List.of(new Item(SHOP, 3));
        expect(true, ((OnSale) shop.offer(SHOP)).needsTicket());
        expect("bad_ticket", ((Refused) shop.hold(SHOP, "ada", items)).reason());
        var held = (Held) shop.hold(SHOP, "ada", items, o -> o.ticket(ticket).note("gift").timeout(MINUTE));
        expect(true, shop.paying(held.reference(), o -> o.slow(true)) instanceof Kept);
        expect(held.order(), ((Sold) shop.settle(held.reference(), "pay-1")).order());
        expect("paid_twice", ((Refund) shop.async().settle(held.reference(), "pay-2").join()).reason());
        expect(true, shop.release(SHOP, "ada") instanceof Paid);
        var parcel = List.of(new Item(SHOP, 1));
        var back = shop.takeBack(held.reference(), o -> o.items(parcel, SHOP + "-parcel").writeOff(true));
        expect(false, ((TakenBack) back).repeated());
        expect("pay-1", ((PaidCart) shop.show(SHOP)).payment());
    }

    private static void waitForDeal(sluice.shop.Shop shop) {
        var items = List.of(new Item(LIST, 1));
        expect(true, ((OnSale) shop.offer(LIST)).deal().waitingList());
        var deal = (Held) shop.hold(LIST + "-1", "ada", items, o -> o.deals(List.of(LIST)));
        expect(LIST, deal.items().get(0).drop());
        expect(true, shop.hold(LIST + "-2", "bob", items, o -> o.waiting(true)) instanceof Waiting);
        expect(0L, ((WaitingCart) shop.show(LIST + "-2")).ahead());
        expect(true, shop.release(LIST + "-1", "ada") instanceof Released);
        expect(true, shop.show(LIST + "-2") instanceof HeldCart);
    }

    private static void expect(Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new AssertionError("expected " + expected + ", got " + found);
        }
    }
}
