package sluice.shop;

/**
 * Sluice cannot decide the payment. Neither ship nor refund, and tell your staff.
 *
 * @param reason {@code sold_without_id}, {@code evicted} or {@code lost}
 */
public record Unknown(String reason, String message) implements SettleResult {}
