package sluice.shop;

/** One product of a return, with the same fields as {@link ItemSold}. */
public record ItemReturned(
        long sequence, String order, String user, String product, long quantity, String note,
        String reference, String payment, boolean isExchange) implements ShopEvent {}
