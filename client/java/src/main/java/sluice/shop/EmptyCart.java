package sluice.shop;

/** A cart that is neither held nor paid. */
public record EmptyCart() implements CartState {}
