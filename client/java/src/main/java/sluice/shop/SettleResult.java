package sluice.shop;

/** The result of {@link Shop#settle}. */
public sealed interface SettleResult permits Sold, Returned, Refund, Unknown {
    /** A sentence for the buyer. */
    String message();
}
