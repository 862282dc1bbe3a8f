package sluice.shop;

/** The units have come back. */
public record TakenBack(boolean repeated) implements TakeBackResult {}
