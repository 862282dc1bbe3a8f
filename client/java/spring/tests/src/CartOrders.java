package shop;

import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.Event;
import sluice.client.EventKind;
import sluice.client.Item;
import sluice.spring.PaidCart;
import sluice.spring.PendingCarts;
import sluice.spring.SluiceConfirms;
import sluice.spring.SluiceListener;

/** A shop with {@code holdCart} and {@link PendingCarts}. Its tables are in cart-orders.sql. */
@Service
class CartOrders implements PendingCarts {
    private final Client sluice;
    private final SluiceConfirms confirms;
    private final JdbcTemplate database;

    CartOrders(Client sluice, SluiceConfirms confirms, JdbcTemplate database) {
        this.sluice = sluice;
        this.confirms = confirms;
        this.database = database;
    }

    @Transactional
    public void checkOut(String id, String user, List<Item> items, long cents, String ticket) {
        database.update("insert into orders (id, state) values (?, 'open') on conflict do nothing", id);
        String lock = "update orders set buyer = ?, cents = ? where id = ? and state = 'open'";
        if (database.update(lock, user, cents, id) == 0) {
            throw new Refusal("You have paid for this order already.");
        }
        Answer hold = sluice.holdCart(id, user, items, options -> options.ticket(ticket));
        if (!hold.ok()) {
            throw Refusal.of(hold);
        }
        database.update("delete from items where id = ?", id);
        for (Item item : items) {
            database.update("insert into items values (?, ?, ?)", id, item.product(), item.quantity());
        }
    }

    @Transactional
    public void pay(String id, String charge, long cents) {
        if (database.update("insert into charges values (?) on conflict do nothing", charge) == 0) {
            return;
        }
        String sql = "update orders set state = 'paid', charge = ?"
                + " where id = ? and state = 'open' and cents = ?";
        if (database.update(sql, charge, id, cents) == 1) {
            confirms.afterCommit(id);
        }
    }

    @Override
    public List<String> find() {
        return database.queryForList("select id from orders where state = 'paid' limit 500", String.class);
    }

    @Override
    public Optional<PaidCart> paidCart(String id) {
        String user = database.queryForObject("select buyer from orders where id = ?", String.class, id);
        List<Item> items = database.query("select sku, quantity from items where id = ?",
                (row, number) -> new Item(row.getString("sku"), row.getLong("quantity")), id);
        return Optional.of(new PaidCart(user, items));
    }

    @Override
    @Transactional
    public void settle(String id, Answer answer) {
        String sql = "update orders set state = ?, hold = ? where id = ? and state = 'paid'";
        database.update(sql, answer.ok() ? "sold" : "refund", answer.id(), id);
    }

    public List<String> chargesToRefund() {
        return database.queryForList("select charge from charges"
                + " except select charge from orders where state in ('paid', 'sold')", String.class);
    }

    @SluiceListener(group = "shipping", kinds = EventKind.CONFIRMED)
    @Transactional
    public void ship(Event event) {
        String hold = Objects.requireNonNullElse(event.order(), event.id());
        database.update("insert into parcels values (?, ?, ?, ?) on conflict do nothing",
                event.sequence(), hold, event.product(), event.quantity());
    }
}
