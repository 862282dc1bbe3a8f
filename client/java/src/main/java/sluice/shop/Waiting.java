package sluice.shop;

/**
 * The cart is in the list, and holds nothing. Take no payment before {@link CartOffered}.
 *
 * @param ahead the earlier carts for the same product, or null before the draw
 */
public record Waiting(Long ahead, String message) implements HoldResult {}
