package sluice.shop;

/**
 * No shop can name this type. So the compiler demands a default in each switch over one of its supertypes,
 * and a new result breaks no shop.
 */
non-sealed interface LaterResult extends HoldResult, CartState, ShopEvent {}
