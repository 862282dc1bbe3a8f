package sluice.shop;

import java.util.List;

/**
 * The units are held, so the buyer may pay.
 *
 * @param reference store it in the payment, and use it as the provider's idempotency key
 * @param turnEndsMs until when the cart can grow, or null if it has no turn from a waiting room
 */
public record Held(String reference, String order, long deadlineMs, Long turnEndsMs, List<CartItem> items)
        implements HoldResult {
    @Override
    public String message() {
        return "Your items are reserved.";
    }
}
