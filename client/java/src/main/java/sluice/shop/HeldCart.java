package sluice.shop;

import java.util.List;

/** A cart with a hold. The note can be null, and so is the reference unless a {@link Shop} has held it. */
public record HeldCart(
        String reference, String order, String user, List<CartItem> items, String note, long deadlineMs)
        implements CartState {}
