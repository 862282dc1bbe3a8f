package sluice.shop;

import java.util.Objects;
import java.util.Optional;
import sluice.client.Event;
import sluice.client.EventKind;

/** What {@link Shop#consume} reports. A later version may add more, so a switch needs a default. */
public sealed interface ShopEvent
        permits ItemSold, ItemReturned, RefundDue, CartOffered, CartLost, CustomerForgotten,
            LaterResult {
    /** Processes the events of a consumer group. */
    @FunctionalInterface
    interface Handler {
        /**
         * Returns when the effect of the event is stored. After an exception, the event comes again with a
         * growing delay, until this succeeds.
         */
        void handle(ShopEvent event) throws Exception;
    }

    /** An event can come twice, and then has the same sequence. */
    long sequence();

    /** Returns nothing for other kinds, or for what nobody ships: parts of bundles, trials and transfers. */
    static Optional<ShopEvent> of(Event event) {
        if (event.refund() != null) {
            var due = new RefundDue(event.sequence(), event.reference(), event.payment(), event.refund());
            return Optional.of(due);
        }
        if (event.forgottenUser() != null) {
            return Optional.of(new CustomerForgotten(event.sequence(), event.forgottenUser()));
        }
        if (event.step() != null) {
            return Optional.ofNullable(endOfWait(event));
        }
        boolean isPart = Boolean.TRUE.equals(event.drawn());
        if (isPart || Boolean.TRUE.equals(event.trial()) || "transfer".equals(event.partOf())) {
            return Optional.empty();
        }
        boolean isExchange = "exchange".equals(event.partOf());
        String order = Objects.toString(event.order(), event.id());
        if (event.kind() == EventKind.CONFIRMED) {
            return Optional.of(new ItemSold(event.sequence(), order, event.user(), event.product(),
                event.quantity(), event.note(), event.reference(), event.payment(), isExchange,
                event.drop(), event.slotMs()));
        }
        if (event.kind() == EventKind.RETURNED) {
            return Optional.of(new ItemReturned(event.sequence(), order, event.user(), event.product(),
                event.quantity(), event.note(), event.reference(), event.payment(), isExchange,
                event.drop(), event.slotMs(), isOfFailedPayment(event)));
        }
        return Optional.empty();
    }

    private static boolean isOfFailedPayment(Event event) {
        // A node of release 0cc466a9 marks it only by the id, which no other return can have.
        return Results.PAYMENT_FAILED.equals(event.cause())
            || Objects.toString(event.id(), "").startsWith("payment-failed:");
    }

    private static ShopEvent endOfWait(Event event) {
        return switch (event.step()) {
            case "offered" -> new CartOffered(
                event.sequence(), event.cart(), event.user(), event.product(), event.quantity(), event.note(),
                event.reference(), event.deadlineMs(), event.drop(), event.slotMs());
            case "withdrawn", "lost", "called_off", "banned", "limit_reached", "forgotten" -> new CartLost(
                event.sequence(), event.cart(), event.user(), event.product(), event.quantity(), event.note(),
                event.step(), event.drop(), event.slotMs());
            default -> null;
        };
    }
}
