package shop;

import static java.lang.Boolean.TRUE;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLEncoder;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import sluice.client.Event;
import sluice.client.EventKind;
import sluice.client.Item;
import sluice.shop.*;
import sluice.spring.SluiceListener;

/** The shop of the guide. Its tables are in checkout.sql. */
@Service
class Checkout {
    private final Shop shop;
    private final Provider provider;
    private final JdbcTemplate database;
    private final TransactionTemplate transactions;

    Checkout(Shop shop, Provider provider, JdbcTemplate database, TransactionTemplate transactions) {
        this.shop = shop;
        this.provider = provider;
        this.database = database;
        this.transactions = transactions;
    }

    public String checkOut(String cart, String user, List<Item> items, long cents, String tickets) {
        Held held = keep(shop.hold(cart, user, items, it -> it.note(cents + " cents").ticket(tickets)));
        return provider.create(held.reference(), cents);
    }

    private Held keep(HoldResult hold) {
        if (!(hold instanceof Held held)) {
            throw new Refusal(hold.message(), hold instanceof Refused refused ? refused.waitPath() : null);
        }
        shop.paying(held.reference());
        return held;
    }

    public String checkOutWithDeals(
            String cart, String user, List<Item> items, List<String> deals, String tickets) {
        Held held = keep(shop.hold(cart, user, items, it -> it.deals(deals).ticket(tickets)));
        return provider.create(held.reference(), held.items().stream().mapToLong(this::cents).sum());
    }

    private long cents(CartItem item) {
        String sql = "select cents from prices where sku = ?";
        long usual = item.quantity() * database.queryForObject(sql, Long.class, item.product());
        return "kettles".equals(item.drop()) ? usual / 2 : usual;
    }

    public String checkoutAddress(List<Item> items) {
        return items.stream().map(item -> shop.offer(item.product()).room()).filter(Objects::nonNull)
                .distinct().map(room -> "drop=" + URLEncoder.encode(room, UTF_8))
                .collect(Collectors.joining("&", "/checkout?", ""));
    }

    public String settle(String id) {
        Provider.Payment payment = provider.read(id);
        if (payment.isOpen()) {
            return "You have not paid yet.";
        }
        SettleResult result = shop.settle(payment.reference(), id);
        if (result instanceof Sold && payment.isRefunded()) {
            shop.takeBack(payment.reference(), it -> it.payment(id).writeOff(true));
            return "You have got your money back.";
        } else if (result instanceof Sold) {
            if (!provider.capture(id)) {
                shop.takeBack(payment.reference(), it -> it.failedPayment(id));
                return "Sorry, your payment has failed. Please try again.";
            }
            store(id, "captured");
        } else if (result instanceof Refund) {
            provider.cancel(id);
            store(id, "cancelled");
        } else if (result instanceof Unknown) {
            store(id, "unknown");
        }
        return result.message();
    }

    @SluiceListener(group = "shipping", kinds = {EventKind.CONFIRMED, EventKind.RETURNED})
    @Transactional
    public void pack(Event event) {
        if (TRUE.equals(event.drawn()) || TRUE.equals(event.trial())) {
            return;
        }
        String order = Objects.toString(event.order(), event.id());
        long units = event.kind() == EventKind.RETURNED ? -event.quantity() : event.quantity();
        database.update("insert into parcels values (?, ?, ?, ?, ?, ?) on conflict do nothing",
                event.sequence(), order, event.payment(), event.user(), event.product(), units);
    }

    public List<Map<String, Object>> paidParcels() {
        return database.queryForList("""
                select min(payment) as payment, buyer, sku, sum(quantity) as quantity
                from parcels group by order_id, buyer, sku having sum(quantity) > 0
                and min(payment) in (select payment from payments where state = 'captured')""");
    }

    /** Only `unknown` can change, when staff have decided. */
    private void store(String id, String state) {
        transactions.executeWithoutResult(transaction -> {
            database.update("delete from payments where payment = ? and state = 'unknown'", id);
            database.update("insert into payments values (?, ?) on conflict do nothing", id, state);
        });
    }
}
