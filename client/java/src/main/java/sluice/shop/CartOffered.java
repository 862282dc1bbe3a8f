package sluice.shop;

/** Sluice holds the units of a cart that has waited. Take a payment for the reference. */
public record CartOffered(
        long sequence, String cart, String user, String product, long quantity, String note,
        String reference, long deadlineMs, String drop, Long slotMs)
        implements ShopEvent {}
