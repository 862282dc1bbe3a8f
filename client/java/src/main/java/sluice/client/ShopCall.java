package sluice.client;

import java.util.List;
import java.util.Map;

/**
 * A hold, a release, a payment notice or a settle. These travel in frames.
 *
 * @param subject the cart or the reference
 * @param party the user or the payment, or null for a notice
 * @param items those with units, or null unless it is a hold or a release
 * @param options each value is a list, or stands for its text
 * @param givenUp null unless it is a hold or a release
 */
record ShopCall(
        Route route, String subject, String party, List<Item> items, Map<String, Object> options,
        GivenUp givenUp) {
    static final Route HOLD = Routes.HOLD_CART.inLane(Route.Kind.HOLD);
    static final Route PAYING = Routes.ANNOUNCE_PAYMENT.inLane(Route.Kind.PAY);
    static final Route SETTLE = Routes.SETTLE.inLane(Route.Kind.PAY);

    static ShopCall hold(String cart, String user, List<Item> wanted, Fields options) {
        if (Fields.checked("cart", cart).isEmpty()) {
            throw new IllegalArgumentException("cart is empty");
        }
        // The caller may change its list while the call waits.
        var items = List.copyOf(wanted);
        for (var item : items) {
            Fields.checked("product", item.product());
            if (item.quantity() == 0) {
                items = items.stream().filter(it -> it.quantity() != 0).toList();
            }
        }
        return new ShopCall(HOLD, cart, Fields.checked("user", user), items, options.values, new GivenUp());
    }

    static ShopCall paying(String reference, Fields options) {
        return new ShopCall(PAYING, Fields.checked("reference", reference), null, null, options.values, null);
    }

    static ShopCall settle(String reference, String payment, Fields options) {
        Fields.checked("reference", reference);
        return new ShopCall(
                SETTLE, reference, Fields.checked("payment", payment), null, options.values, null);
    }

    boolean isHold() {
        return items != null;
    }

    /** About its bytes in a frame. A character outside ASCII counts as one. */
    int length() {
        int length = 8 + subject.length() + (party == null ? 0 : party.length());
        for (int nth = 0; isHold() && nth < items.size(); nth++) {
            length += 4 + items.get(nth).product().length();
        }
        if (!options.isEmpty()) {
            for (var option : options.entrySet()) {
                length += 2 + option.getKey().length() + option.getValue().toString().length();
            }
        }
        return length;
    }
}
