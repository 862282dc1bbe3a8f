package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.springframework.transaction.TransactionException;
import org.springframework.transaction.annotation.Propagation;
import sluice.client.Item;

/** Makes the same random transactions with a stock column and with a drop. All outcomes must agree. */
final class Twins {
    private static final int DEPTH_MAX = 3;
    private static final int QUOTA = 6;
    private static final int ORDERS = 3;
    private static final List<Propagation> PROPAGATIONS = List.of(Propagation.values());

    private final Instance shop;
    private final Random random;
    private final boolean isDrop;
    private final String name;
    private final List<String> steps = new ArrayList<>();

    private Twins(Instance shop, long seed, boolean isDrop) {
        this.shop = shop;
        this.random = new Random(seed);
        this.isDrop = isDrop;
        this.name = (isDrop ? "drop-" : "column-") + seed;
    }

    static void compare(Instance shop, OldNode node, long seed) throws Exception {
        var column = new Twins(shop, seed, false);
        shop.commit(() -> {
            shop.database().execute("create table if not exists stock (sku text primary key, free bigint)");
            for (String sku : column.skus()) {
                shop.database().update("insert into stock values (?, ?)", sku, QUOTA);
            }
        });
        var drop = new Twins(shop, seed, true);
        node.openDrop(drop.name, drop.skus(), "stock = 100, quota = " + QUOTA);
        assertEquals(column.run(), drop.run(), "seed " + seed);
    }

    private String run() throws Exception {
        for (int round = 0; round < 6; round++) {
            transact(Propagation.REQUIRED, 0, 0);
            StarterTest.await(() -> shop.carts().find().isEmpty());
            skus().forEach(sku -> steps.add(sku + " has " + freeAndSold(sku)));
        }
        String sql = "select id, state, buyer, cents from orders where id like ? order by id";
        steps.add(shop.database().queryForList(sql, name + "/%").toString());
        return String.join("\n", steps).replace(name, "");
    }

    /** Each level has its own rows, because a suspended transaction keeps its locks. */
    private void transact(Propagation propagation, int outerLevel, int depth) {
        int level = switch (propagation) {
            case REQUIRES_NEW, NOT_SUPPORTED -> outerLevel + 1;
            default -> outerLevel;
        };
        steps.add(propagation + " {");
        try {
            shop.transact(propagation, transaction -> {
                for (int left = 1 + random.nextInt(5); left > 0; left--) {
                    step(level, depth);
                }
                if (random.nextInt(3) == 0) {
                    steps.add("roll back");
                    transaction.setRollbackOnly();
                }
            });
            steps.add("}");
        } catch (Refusal | TransactionException error) {
            steps.add("} " + error);
        }
    }

    private void step(int level, int depth) {
        String id = name + "/" + level + "/" + random.nextInt(ORDERS);
        switch (random.nextInt(depth < DEPTH_MAX ? 10 : 7)) {
            case 0 -> pay(id);
            case 1 -> checkOut(id, List.of());
            case 7 -> transact(Propagation.NESTED, level, depth + 1);
            case 8, 9 -> transact(PROPAGATIONS.get(random.nextInt(PROPAGATIONS.size())), level, depth + 1);
            case 2, 3 -> checkOut(id, List.of(item(level), item(level)));
            default -> checkOut(id, List.of(item(level)));
        }
    }

    private Item item(int level) {
        return new Item(skus().get(2 * level + random.nextInt(2)), 1 + random.nextInt(3));
    }

    private void checkOut(String id, List<Item> items) {
        String user = "user-" + random.nextInt(2);
        long cents = items.isEmpty() ? 0 : 100;
        steps.add("checkOut " + id + " " + user + " " + items);
        if (isDrop) {
            shop.carts().checkOut(id, user, items, cents, null);
        } else {
            shop.transact(Propagation.REQUIRED, transaction -> checkOutInColumn(id, user, items, cents));
        }
    }

    private void checkOutInColumn(String id, String user, List<Item> items, long cents) {
        var database = shop.database();
        database.update("insert into orders (id, state) values (?, 'open') on conflict do nothing", id);
        String lock = "update orders set buyer = ?, cents = ? where id = ? and state = 'open'";
        if (database.update(lock, user, cents, id) == 0) {
            throw new Refusal("You have paid for this order already.");
        }
        var more = new HashMap<String, Long>();
        items.forEach(item -> more.merge(item.product(), item.quantity(), Long::sum));
        for (Item old : shop.carts().paidCart(id).orElseThrow().items()) {
            more.merge(old.product(), -old.quantity(), Long::sum);
        }
        if (more.keySet().stream().anyMatch(sku -> more.get(sku) > freeInColumn(sku))) {
            throw new Refusal("We do not have that many left.");
        }
        more.forEach((sku, units) -> database.update("update stock set free = free - ? where sku = ?",
                units, sku));
        database.update("delete from items where id = ?", id);
        for (Item item : items) {
            database.update("insert into items values (?, ?, ?)", id, item.product(), item.quantity());
        }
    }

    private void pay(String id) {
        steps.add("pay " + id);
        if (isDrop) {
            shop.carts().pay(id, name + "/" + steps.size(), 100);
        } else {
            String sql = "update orders set state = 'sold' where id = ? and cents = 100";
            shop.transact(Propagation.REQUIRED, transaction -> shop.database().update(sql, id));
        }
    }

    private List<Long> freeAndSold(String sku) {
        if (isDrop) {
            var product = shop.sluice().showProduct(sku).orElseThrow();
            return List.of(QUOTA - product.held() - product.sold(), product.sold());
        }
        String sold = "select coalesce(sum(quantity), 0) from items natural join orders"
                + " where sku = ? and state = 'sold'";
        return List.of(freeInColumn(sku), shop.database().queryForObject(sold, Long.class, sku));
    }

    private long freeInColumn(String sku) {
        return shop.database().queryForObject("select free from stock where sku = ?", Long.class, sku);
    }

    private List<String> skus() {
        return IntStream.range(0, 2 * (DEPTH_MAX + 1)).mapToObj(nth -> name + "-sku-" + nth).toList();
    }
}
