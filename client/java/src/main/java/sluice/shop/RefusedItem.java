package sluice.shop;

/**
 * An item that has caused a refusal.
 *
 * @param free the units that the buyer may take, or null if they are unlimited or unknown
 */
public record RefusedItem(String product, String reason, Long free) {}
