package shop;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Import;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.HttpClientErrorException;
import org.springframework.web.client.RestClient;
import sluice.client.Item;
import sluice.client.SluiceException;
import sluice.shop.Refused;
import sluice.shop.Shop;

/** The guide's checkout with a payment service. engine/tests/platforms/spring_shop.py starts it. */
@EnableAutoConfiguration
@Import({Checkout.class, Storefront.PaymentService.class})
@RestController
class Storefront {
    record Cart(String id, String user, List<Item> items) {}

    record Intent(String id, String status, Map<String, String> metadata) {}

    record Webhook(Map<String, Intent> data) {}

    /** It moves the money at once, as a bank transfer does. */
    static class PaymentService implements Provider {
        private final RestClient http;

        PaymentService(@Value("${shop.payments}") String url) {
            var requests = new SimpleClientHttpRequestFactory();
            http = RestClient.builder().requestFactory(requests).baseUrl(url + "/v1").build();
        }

        @Override
        public String create(String reference, long cents) {
            String form = "amount=" + cents + "&currency=eur&metadata[reference]=" + reference;
            return http.post().uri("/payment_intents").header("Idempotency-Key", reference).body(form)
                    .retrieve().body(Intent.class).id();
        }

        @Override
        public Payment read(String id) {
            Intent intent = http.get().uri("/payment_intents/{id}", id).retrieve().body(Intent.class);
            String reference = intent.metadata().get("reference");
            return new Payment(reference, !intent.status().equals("succeeded"), false);
        }

        @Override
        public boolean capture(String id) {
            crashAt("before_commit");
            return !read(id).isOpen();
        }

        @Override
        public void cancel(String id) {
            try {
                http.post().uri("/refunds").body("payment_intent=" + id).retrieve().toBodilessEntity();
            } catch (HttpClientErrorException error) {
                if (!error.getResponseBodyAsString().contains("only 0 can be refunded")) {
                    throw error;
                }
            }
            crashAt("before_commit");
        }
    }

    private static volatile String crash = "";

    private final Shop shop;
    private final Checkout checkout;
    private final JdbcTemplate database;

    Storefront(Shop shop, Checkout checkout, JdbcTemplate database) {
        this.shop = shop;
        this.checkout = checkout;
        this.database = database;
    }

    public static void main(String[] settings) {
        SpringApplication.run(Storefront.class, settings);
    }

    @PostMapping("/cart")
    Map<String, String> showCart(@RequestBody Cart cart) {
        if (cart.items().isEmpty() && shop.release(cart.id(), cart.user()) instanceof Refused refused) {
            return Map.of("refusal", refused.message());
        }
        return Map.of("checkout", checkout.checkoutAddress(cart.items()));
    }

    @PostMapping("/checkout")
    Map<String, String> goToPayment(
            @RequestBody Cart cart,
            @RequestHeader(name = "Sluice-Tickets", required = false) String tickets) {
        long cents = 100 * cart.items().stream().mapToLong(Item::quantity).sum();
        try {
            return Map.of("intent", checkout.checkOut(cart.id(), cart.user(), cart.items(), cents, tickets));
        } catch (Refusal refusal) {
            return Map.of("refusal", refusal.getMessage(), "link", Objects.toString(refusal.link, ""));
        } catch (SluiceException error) {
            return Map.of("refusal", "Please try again in a moment.");
        }
    }

    @PostMapping("/webhook")
    void receive(@RequestBody Webhook webhook) {
        checkout.settle(webhook.data().get("object").id());
        crashAt("after_commit");
    }

    @GetMapping("/return")
    String comeBack(@RequestParam("intent") String id) {
        try {
            return checkout.settle(id);
        } catch (SluiceException error) {
            return "We are checking your payment. You need not pay again.";
        }
    }

    @GetMapping("/refunds")
    List<String> refunds() {
        return database.queryForList("select payment from payments where state = 'cancelled'", String.class);
    }

    @PostMapping("/crash")
    void armCrash(@RequestParam("when") String when) {
        crash = when;
    }

    private static void crashAt(String step) {
        if (crash.equals(step)) {
            Runtime.getRuntime().halt(9);
        }
    }
}
