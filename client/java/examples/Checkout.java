import sluice.client.Client;
import sluice.client.Item;
import sluice.client.Status;

class Checkout {
    public static void main(String[] args) {
        var stock = new Client(System.getenv("SLUICE_NODES"));
        var hold = stock.holdCart(System.getenv("CART"), "ada", java.util.List.of(new Item("SNK-AIR-42", 1)));
        System.out.println("cart: " + hold.status());
        if (hold.status() == Status.RESERVED) {
            // Ada pays here, with the hold's id and version as the idempotency key.
            System.out.println(stock.confirm(hold.id(), it -> it.version(hold.version())).status());
        }
    }
}
