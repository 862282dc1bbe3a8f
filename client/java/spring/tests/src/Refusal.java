package shop;

import java.util.Objects;
import sluice.client.Answer;

/** Ends a checkout before its payment. The buyer reads the message. */
final class Refusal extends RuntimeException {
    /** The waiting room that can help, or null. */
    final String link;

    Refusal(String message) {
        this(message, null);
    }

    Refusal(String message, String link) {
        super(message);
        this.link = link;
    }

    static Refusal of(Answer hold) {
        if (Boolean.TRUE.equals(hold.paused())) {
            return new Refusal(Objects.requireNonNullElse(hold.message(), "The sale continues soon."));
        }
        String text = switch (hold.status()) {
            case INSUFFICIENT, SOLD_OUT -> "We do not have that many left.";
            case LIMIT_REACHED -> "That is more than one customer may buy.";
            case NOT_OPEN -> "The sale has not begun yet.";
            case CLOSED -> "The sale has ended.";
            case BAD_TICKET -> "Please join the waiting room first.";
            case LIMITED, QUEUEING, CHANGED -> "Please try again in a moment.";
            default -> "We cannot sell you these items.";
        };
        return new Refusal(text);
    }
}
