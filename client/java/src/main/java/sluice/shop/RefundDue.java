package sluice.shop;

/** A payment has got a {@link Refund}. */
public record RefundDue(long sequence, String reference, String payment, String reason)
        implements ShopEvent {}
