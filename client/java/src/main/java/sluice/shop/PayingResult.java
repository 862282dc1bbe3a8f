package sluice.shop;

/** The result of {@link Shop#paying}. */
public sealed interface PayingResult permits Kept, Paid, NotHeld {}
