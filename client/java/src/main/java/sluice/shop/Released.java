package sluice.shop;

/** The cart holds nothing. */
public record Released() implements ReleaseResult {}
