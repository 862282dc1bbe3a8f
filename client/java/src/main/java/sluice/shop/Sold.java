package sluice.shop;

/**
 * The payment has bought the order. Capture it, and then ship.
 *
 * @param repeated whether Sluice has given this answer before, which may have been lost
 */
public record Sold(String order, boolean repeated, long returnedUnits, String message)
        implements SettleResult {}
