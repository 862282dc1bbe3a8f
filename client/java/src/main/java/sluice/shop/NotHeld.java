package sluice.shop;

/** The hold has ended or changed. A payment can still get the units if they are free. */
public record NotHeld(String message) implements PayingResult {}
