package sluice.client;

/** The options of {@link Client#holdCart}. */
public final class CartOptions {
    String ticket;
    String last;

    CartOptions() {}

    /** The ticket from a door, or null. It moves to the user if units are needed. */
    public CartOptions ticket(String ticket) {
        this.ticket = ticket;
        return this;
    }

    /** The id of the cart's last hold. Pass it if a cart can live longer than a day. */
    public CartOptions last(String last) {
        this.last = last;
        return this;
    }
}
