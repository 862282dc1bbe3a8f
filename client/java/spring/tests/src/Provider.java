package shop;

/** Your payment provider. Each method can be repeated, and throws if it has no answer. */
interface Provider {
    /** It is open until the buyer's bank has authorised it, and refunded if all its money has gone back. */
    record Payment(String reference, boolean isOpen, boolean isRefunded) {}

    /** Returns the id of a payment with manual capture. The reference is also its idempotency key. */
    String create(String reference, long cents);

    Payment read(String id);

    /** Takes the money. Returns false if this has failed for good. */
    boolean capture(String id);

    /** Voids the payment, or refunds it if the money has moved. */
    void cancel(String id);
}
