package sluice.shop;

/** The units wait for the payment until the deadline. */
public record Kept(long deadlineMs) implements PayingResult {}
