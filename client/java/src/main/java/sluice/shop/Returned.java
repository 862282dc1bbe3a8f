package sluice.shop;

/**
 * The payment has bought the order, but all its units have come back since, or it has failed.
 *
 * @param paymentFailed whether it has failed, so that there is no money to give back
 */
public record Returned(String order, String message, boolean paymentFailed) implements SettleResult {
    /** A payment that has not failed. */
    public Returned(String order, String message) {
        this(order, message, false);
    }
}
