package sluice.shop;

/** The cart is paid already. The next purchase needs a cart with a new name. */
public record Paid(String message) implements HoldResult, ReleaseResult, PayingResult {}
