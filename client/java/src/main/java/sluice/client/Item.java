package sluice.client;

/** Units of one product, which has a name or a number. */
public record Item(String product, long quantity) {}
