package sluice.shop;

import java.util.List;
import java.util.Map;

/**
 * A cart that is sold. The note can be null, and so can the reference and the payment after a confirm.
 *
 * @param returned the units of each product that have come back
 */
public record PaidCart(
        String reference, String payment, String order, String user, List<CartItem> items, String note,
        Map<String, Long> returned) implements CartState {}
