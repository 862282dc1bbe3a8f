package sluice.client;

/** The options of {@link Client#holdCart}. */
public final class CartOptions {
    String ticket;

    CartOptions() {}

    /** The ticket from a door, or null. It moves to the user if units are needed. */
    public CartOptions ticket(String ticket) {
        this.ticket = ticket;
        return this;
    }
}
