package sluice.shop;

/**
 * The payment has bought nothing, and never will. Void it, or refund it.
 *
 * @param reason such as {@code paid_twice} or {@code sold_out}
 */
public record Refund(String reason, String message) implements SettleResult {}
