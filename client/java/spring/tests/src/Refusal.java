package shop;

/** Ends a checkout before its payment. The buyer reads the message. */
final class Refusal extends RuntimeException {
    /** The waiting room that can help, or null. */
    final String link;

    Refusal(String message, String link) {
        super(message);
        this.link = link;
    }
}
