package sluice.shop;

/**
 * A cart has stopped waiting without an offer.
 *
 * @param reason the last step of its wait, such as {@code lost} or {@code withdrawn}
 */
public record CartLost(
        long sequence, String cart, String user, String product, long quantity, String note,
        String reason, String drop, Long slotMs)
        implements ShopEvent {}
