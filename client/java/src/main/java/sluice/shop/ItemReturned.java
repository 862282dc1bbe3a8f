package sluice.shop;

/** One product of a return, with the fields of {@link ItemSold}, but not the note of its order. */
public record ItemReturned(
        long sequence, String order, String user, String product, long quantity, String note,
        String reference, String payment, boolean isExchange, String drop, Long slotMs)
        implements ShopEvent {}
