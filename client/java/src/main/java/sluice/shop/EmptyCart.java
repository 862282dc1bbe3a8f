package sluice.shop;

/** A cart that is not held, paid or waiting. */
public record EmptyCart() implements CartState {}
