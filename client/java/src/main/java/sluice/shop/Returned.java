package sluice.shop;

/** The payment has bought the order, but all its units have come back since, or it has failed. */
public record Returned(String order, String message) implements SettleResult {}
