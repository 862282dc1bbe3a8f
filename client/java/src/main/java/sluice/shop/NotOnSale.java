package sluice.shop;

/**
 * Nobody can hold the product now, except by asking for its deal.
 *
 * @param reason {@code not_open}, {@code paused}, {@code closed}, {@code sold_out}, {@code all_held} or
 *     {@code unknown_product}
 * @param opensMs null unless it is known
 */
public record NotOnSale(String reason, String message, Long opensMs, String room, Deal deal)
        implements Offer {}
