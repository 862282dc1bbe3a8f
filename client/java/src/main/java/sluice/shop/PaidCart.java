package sluice.shop;

import java.util.List;
import java.util.Map;

/**
 * A cart that is sold. The note can be null, and after a sale by staff the reference and the payment.
 *
 * @param returned the units of each product that have come back
 */
public record PaidCart(
        String reference, String payment, String order, String user, List<CartItem> items, String note,
        Map<String, Long> returned) implements CartState {}
