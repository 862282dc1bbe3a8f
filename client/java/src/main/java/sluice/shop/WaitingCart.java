package sluice.shop;

import java.util.List;

/**
 * A cart in a raffle or a waiting list. The note can be null.
 *
 * @param ahead the earlier carts for the same product, or null before the draw
 */
public record WaitingCart(String user, List<CartItem> items, String note, Long ahead) implements CartState {}
