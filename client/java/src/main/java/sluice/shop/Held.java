package sluice.shop;

/**
 * The units are held, so the buyer may pay.
 *
 * @param reference store it in the payment, and use it as the provider's idempotency key
 */
public record Held(String reference, String order, long deadlineMs) implements HoldResult {
    @Override
    public String message() {
        return "Your items are reserved.";
    }
}
