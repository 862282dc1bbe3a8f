import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import sluice.client.Client;
import sluice.client.Item;
import sluice.shop.Held;
import sluice.shop.Kept;
import sluice.shop.Shop;
import sluice.shop.Sold;

/** Payer NODES CA_FILE PRODUCT: makes one call of {@code Shop} for each line, and prints its result. */
class Payer {
    private static final Duration PATIENCE = Duration.ofMinutes(1);

    public static void main(String[] args) {
        var token = System.getenv("TOKEN");
        var authority = Path.of(args[1]);
        try (var client = new Client(args[0], o -> o.token(token).caFile(authority).timeout(PATIENCE))) {
            var shop = new Shop(client);
            var words = new Scanner(System.in);
            while (words.hasNext()) {
                System.out.println(execute(shop, args[2], words.next(), words.next(), words.next()));
            }
        }
    }

    private static Object execute(Shop shop, String product, String call, String first, String second) {
        if (call.equals("hold")) {
            var items = List.of(new Item(product, 1));
            var result = shop.hold("cart-of-" + first, first, items, o -> o.ticket(second));
            return result instanceof Held held ? "held " + held.reference() : result;
        }
        if (call.equals("paying")) {
            var result = shop.paying(first, o -> o.slow(second.equals("slow")));
            return result instanceof Kept ? "kept" : result;
        }
        var result = shop.settle(first, second);
        return result instanceof Sold sold ? "sold " + sold.repeated() : result;
    }
}
