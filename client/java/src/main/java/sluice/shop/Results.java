package sluice.shop;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Reads the result of each call from its reply. Null means that the reply is an error. */
final class Results {
    static final String PAYMENT_FAILED = "payment_failed";

    private static final long UNLIMITED = 1L << 40;

    private Results() {}

    static Offer offer(Document reply) {
        if (reply.status().equals("unknown_product")) {
            return notOnSale(reply, "unknown_product", "This is not for sale.", null);
        }
        if (!reply.status().equals("done")) {
            return null;
        }
        return switch (Objects.toString(reply.text("state"), "open")) {
            case "open" -> openOffer(reply);
            case "paused" -> notOnSale(reply, "paused", "The sale is paused. Please try again soon.", null);
            case "closed" -> notOnSale(reply, "closed", "This sale has ended.", null);
            default -> notOnSale(reply, "not_open", "This is not on sale yet.", reply.bound("opens_ms"));
        };
    }

    static HoldResult hold(Document reply) {
        return switch (reply.status()) {
            case "reserved" -> new Held(reply.text("reference"), reply.text("order"),
                reply.number("deadline_ms"), reply.number("turn_ends_ms"), items(reply));
            case "waiting" -> new Waiting(reply.number("ahead"), reply.text("message"));
            case "paid" -> new Paid(reply.text("message"));
            // Only the shop can correct these.
            case "key_missing", "secret_changed" -> null;
            default -> refused(reply, "We cannot do this right now.");
        };
    }

    static ReleaseResult release(Document reply) {
        return switch (reply.status()) {
            case "cancelled" -> new Released(reply.number("turn_ends_ms"));
            case "paid" -> new Paid(reply.text("message"));
            default -> refused(reply, "We cannot do this right now.");
        };
    }

    static PayingResult paying(Document reply) {
        return switch (reply.status()) {
            case "reserved" -> new Kept(reply.number("deadline_ms"));
            case "paid" -> new Paid(reply.text("message"));
            case "not_held" -> new NotHeld(reply.text("message"));
            default -> null;
        };
    }

    static SettleResult settle(Document reply) {
        return switch (reply.status()) {
            case "sold" -> new Sold(reply.text("order"), reply.isSet("repeated"),
                reply.numberOrZero("returned"), reply.text("message"));
            case "failed" -> new Returned(reply.text("order"), reply.text("message"), true);
            case "returned" -> new Returned(reply.text("order"), reply.text("message"), false);
            case "refund" -> new Refund(reply.text("cause"), reply.text("message"));
            case "unknown" -> new Unknown(reply.text("cause"), reply.text("message"));
            default -> null;
        };
    }

    static CartState show(Document reply) {
        return switch (reply.status()) {
            case "reserved" -> new HeldCart(reply.text("reference"), reply.text("order"), reply.text("user"),
                items(reply), reply.text("note"), reply.number("deadline_ms"));
            case "paid" -> new PaidCart(reply.text("reference"), reply.text("payment"), reply.text("order"),
                reply.text("user"), items(reply), reply.text("note"), returned(reply));
            case "waiting" -> new WaitingCart(
                reply.text("user"), items(reply), reply.text("note"), reply.number("ahead"));
            case "not_held" -> new EmptyCart();
            default -> null;
        };
    }

    static TakeBackResult takeBack(Document reply) {
        return reply.status().equals("done") ? new TakenBack(reply.isSet("repeated"))
            : refused(reply, "We cannot take these items back.");
    }

    private static Offer openOffer(Document reply) {
        long units = Objects.requireNonNullElse(reply.number("for_public"), reply.number("available"));
        if (units == 0 && reply.numberOrZero("held") > 0) {
            return notOnSale(reply, "all_held", "All units are in other carts. Some may come back.", null);
        }
        if (units == 0) {
            return notOnSale(reply, "sold_out", "Sorry, this is sold out.", null);
        }
        Long limit = Stream.of(reply.bound("per_user_limit"), reply.bound("sale_limit"))
            .filter(Objects::nonNull).min(Long::compare).orElse(null);
        Long closesMs = reply.bound("closes_ms");
        return new OnSale(units < UNLIMITED ? units : null, limit, closesMs, reply.isSet("needs_ticket"),
            reply.text("room"), reply.number("turn_ms"), deal(reply));
    }

    private static Offer notOnSale(Document reply, String reason, String message, Long opensMs) {
        return new NotOnSale(reason, message, opensMs, reply.text("room"), deal(reply));
    }

    private static Deal deal(Document offer) {
        Document deal = offer.object("deal");
        if (deal == null) {
            return null;
        }
        long left = deal.number("left");
        return new Deal(deal.text("drop"), deal.bound("slot_ms"), left < UNLIMITED ? left : null,
            deal.number("held"), deal.number("quota"), deal.number("limit"),
            deal.bound("opens_ms"), deal.bound("closes_ms"), deal.bound("next_slot_ms"),
            deal.isSet("open"), deal.isSet("paused"), deal.isSet("usual_orders"),
            deal.isSet("needs_ticket"), deal.text("room"), deal.number("turn_ms"),
            deal.isSet("waiting_list"));
    }

    private static Refused refused(Document reply, String usualMessage) {
        String status = Objects.toString(reply.text("refusal"), reply.status());
        String reason = reply.isSet("paused") ? "paused" : status;
        String message = Objects.toString(reply.textWithProduct("message"), usualMessage);
        var items = reply.list("failed_items", item -> new RefusedItem(
            item.textWithProduct("product"), item.status(), item.number("free"), item.text("binds")));
        return new Refused(reason, message, items, reply.bound("opens_ms"), reply.number("retry_after_ms"),
            reply.text("room"), reply.text("wait_path"), reply.text("unpaid_cart"));
    }

    private static List<CartItem> items(Document cart) {
        return cart.list("items", item -> new CartItem(
            item.text("product"), item.number("quantity"), item.text("drop"), item.bound("slot_ms")));
    }

    private static Map<String, Long> returned(Document cart) {
        return cart.list("items", item -> item).stream().collect(Collectors.toUnmodifiableMap(
            item -> item.text("product"), item -> item.numberOrZero("returned"), Long::sum));
    }
}
