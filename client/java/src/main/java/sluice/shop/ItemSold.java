package sluice.shop;

/**
 * One product of a sold order. The note, the reference and the payment are null if the order has none.
 *
 * @param isExchange whether it replaces a returned item, so that no money is due
 * @param drop the drop whose deal it has, or null
 */
public record ItemSold(
        long sequence, String order, String user, String product, long quantity, String note,
        String reference, String payment, boolean isExchange, String drop, Long slotMs)
        implements ShopEvent {}
