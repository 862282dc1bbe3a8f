package sluice.shop;

/**
 * One product of a return, with the fields of {@link ItemSold}, but not the note of its order.
 *
 * @param paymentFailed whether its payment has failed; then stop the parcel, and give no money or credit
 */
public record ItemReturned(
        long sequence, String order, String user, String product, long quantity, String note,
        String reference, String payment, boolean isExchange, String drop, Long slotMs, boolean paymentFailed)
        implements ShopEvent {
    /** A return whose payment has not failed. */
    public ItemReturned(
            long sequence, String order, String user, String product, long quantity, String note,
            String reference, String payment, boolean isExchange, String drop, Long slotMs) {
        this(sequence, order, user, product, quantity, note, reference, payment, isExchange, drop, slotMs,
            false);
    }
}
