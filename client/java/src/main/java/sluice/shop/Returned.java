package sluice.shop;

/** The payment has bought the order, but all its units have come back or were exchanged since. */
public record Returned(String order, String message) implements SettleResult {}
