package sluice.shop;

/**
 * An item that has caused a refusal.
 *
 * @param free the units that the buyer may take, or null if they are unlimited or unknown
 * @param binds what has too few units, such as {@code stock} or {@code quota}, or null
 */
public record RefusedItem(String product, String reason, Long free, String binds) {}
