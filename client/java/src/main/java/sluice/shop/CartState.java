package sluice.shop;

/** The result of {@link Shop#show}. A later version may add more, so a switch needs a default. */
public sealed interface CartState permits HeldCart, PaidCart, WaitingCart, EmptyCart, LaterResult {}
