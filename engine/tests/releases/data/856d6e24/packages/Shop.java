import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.Event;
import sluice.client.EventKind;
import sluice.client.FailedItem;
import sluice.client.Item;
import sluice.client.SluiceException;
import sluice.client.Status;

/** A shop that was written against 856d6e24. SHOP names its product, its sale and its group. */
class Shop {
    private static final String SHOP = System.getenv("SHOP");

    public static void main(String[] args) {
        var minute = Duration.ofMinutes(1);
        try (var client = new Client(System.getenv("SLUICE_NODES"),
                o -> o.timeout(minute).attemptTimeout(minute).resolveTimeout(minute))) {
            queue(client);
            consume(client, sell(client));
            fail(client);
        }
    }

    private static String sell(Client client) {
        String ticket = client.ticket(SHOP, "ada", o -> o.validMs(600_000).singleUse(false)).ticket();
        Answer hold = client.reserve(SHOP, "ada", 2,
            o -> o.id(client.newId()).ticket(ticket).holdMs(400_000).note("gift"));
        expect(Status.RESERVED, hold.status());
        expect(hold.deadlineMs() + 1000, client.extend(hold.id(), hold.deadlineMs() + 1000).deadlineMs());
        expect(2L, client.change(hold.id(), "ada", units(3), 2, o -> o.ticket(ticket)).version());
        expect(Status.CHANGED, client.confirm(hold.id(), o -> o.version(1)).status());
        expect(true, client.confirm(hold.id(), o -> o.version(2)).ok());
        expect(Status.CONFIRMED, client.resolve(hold.id()).status());
        Answer refused = client.basket("ada", units(8), o -> o.ticket(ticket).confirm(true));
        FailedItem failed = refused.failedItems().get(0);
        expect(List.of(false, 1L, SHOP, Status.INSUFFICIENT, 7L),
            Arrays.asList(refused.ok(), failed.item(), failed.product(), failed.status(), failed.free()));
        Answer back = client.returnUnits(hold.id(),
            o -> o.items(units(1)).user("ada").writeOff(true).keepLimit(true));
        expect(List.of(Status.DONE, 1L), Arrays.asList(back.status(), back.returned()));
        Answer other = client.basket("ada", units(1), o -> o.ticket(ticket));
        expect(Status.CANCELLED, client.cancel(other.id(), o -> o.reason(7)).status());
        return hold.id();
    }

    private static void queue(Client client) {
        String place = client.join(SHOP + "-line", "bob", o -> o.tier(0)).place();
        Answer claim = client.claim(SHOP + "-line", "bob", place, o -> o.quantity(1));
        expect(List.of(Status.QUEUEING, false), List.of(claim.status(), claim.ok()));
        expect(Status.DONE, client.leave(SHOP + "-line", "bob", place).status());
    }

    private static void consume(Client client, String order) {
        var events = new ArrayList<Event>();
        client.consume(SHOP, events::add, o -> o.member(1).stop(() -> !events.isEmpty()).onGap((from, to) -> {}));
        Event event = events.get(0);
        expect(List.of(EventKind.CONFIRMED, order, SHOP, "ada", 3L, "gift"),
            Arrays.asList(event.kind(), event.order(), event.product(), event.user(), event.quantity(), event.note()));
    }

    private static void fail(Client client) {
        try {
            client.reserve(SHOP, "ada", 0, o -> o.id("none"));
            throw new AssertionError("quantity 0 was accepted");
        } catch (SluiceException.Rejected error) {
            expect(List.of("none", Status.INVALID, "quantity"),
                Arrays.asList(error.id(), error.answer().status(), error.answer().field()));
        }
    }

    private static List<Item> units(long quantity) {
        return List.of(new Item(SHOP, quantity));
    }

    private static void expect(Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new AssertionError("expected " + expected + ", got " + found);
        }
    }
}
