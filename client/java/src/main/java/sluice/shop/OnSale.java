package sluice.shop;

/**
 * A buyer can hold the product now. Each number is null if there is no such bound.
 *
 * @param limit the most units for one buyer
 * @param needsTicket whether she must pass the waiting room first
 * @param turnMs how long a cart can then grow, or null if a ticket allows only one hold
 */
public record OnSale(
        Long units, Long limit, Long closesMs, boolean needsTicket, String room, Long turnMs, Deal deal)
        implements Offer {}
