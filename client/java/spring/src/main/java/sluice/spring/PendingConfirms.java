package sluice.spring;

import java.util.List;
import sluice.client.Answer;

/**
 * The orders of the shop that are paid, and that Sluice has not confirmed yet. With a bean of this type,
 * the application gets {@link SluiceConfirms}.
 */
public interface PendingConfirms {
    /** Returns the ids of their holds, the oldest first. A few hundred at a time are enough. */
    List<String> find();

    /**
     * Stores the answer to the confirm, so that {@link #find} no longer has this order. If the answer is
     * not {@link Answer#ok}, the hold is cancelled and the shop must refund. It can run more than once
     * for an order, also in two processes at the same time.
     */
    void settle(String id, Answer answer);
}
