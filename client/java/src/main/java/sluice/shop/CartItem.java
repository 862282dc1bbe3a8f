package sluice.shop;

/**
 * Units of one product in a held or paid cart.
 *
 * @param drop the drop whose deal they have, or null if they have the usual terms
 * @param slotMs null unless this drop has slots
 */
public record CartItem(String product, long quantity, String drop, Long slotMs) {}
