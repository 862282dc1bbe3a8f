package sluice.shop;

/**
 * What an item meets that asks for the running or next deal of its product. An absent field is null.
 *
 * @param left the free units, or null if nothing limits them
 * @param open whether it is within its times, and not paused. It can still be sold out.
 * @param waitingList whether the drop lets carts wait
 */
public record Deal(
        String drop, Long slotMs, Long left, long held, Long quota, Long limit,
        Long opensMs, Long closesMs, Long nextSlotMs, boolean open, boolean paused,
        boolean usualOrders, boolean needsTicket, String room, Long turnMs, boolean waitingList) {}
