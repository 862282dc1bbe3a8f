import sluice.client.Item;
import sluice.shop.*;

class Checkout {
    public static void main(String[] args) {
        var shop = new Shop(System.getenv("SLUICE_NODES"));
        var hold = shop.hold(System.getenv("CART"), "ada", java.util.List.of(new Item("SNK-AIR-42", 1)));
        if (hold instanceof Held held) { // Ada pays here, with the reference as the idempotency key.
            var result = shop.settle(held.reference(), "payment-of-" + held.order());
            System.out.println(result instanceof Sold sold ? "sold " + sold.order() : result.message());
        } else {
            System.out.println(hold.message());
        }
    }
}
