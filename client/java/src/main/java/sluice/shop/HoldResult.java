package sluice.shop;

/** The result of {@link Shop#hold}. A later version may add more, so a switch needs a default. */
public sealed interface HoldResult permits Held, Waiting, Paid, Refused, LaterResult {
    /** A sentence for the buyer. */
    String message();
}
