package sluice.shop;

import java.util.List;

/**
 * Nothing has changed.
 *
 * @param reason a status such as {@code limit_reached}, or {@code paused}
 * @param opensMs null unless it is known, as is {@code retryAfterMs}
 * @param room the drop whose waiting room can help, or null
 * @param waitPath where to send the buyer then; add {@code ?to=} with the way back
 * @param unpaidCart the buyer's own unpaid cart that is in the way, or null; let her pay it, or release it
 */
public record Refused(
        String reason, String message, List<RefusedItem> items, Long opensMs, Long retryAfterMs,
        String room, String waitPath, String unpaidCart)
        implements HoldResult, ReleaseResult, TakeBackResult {
    /** A refusal that names no unpaid cart. */
    public Refused(
            String reason, String message, List<RefusedItem> items, Long opensMs, Long retryAfterMs,
            String room, String waitPath) {
        this(reason, message, items, opensMs, retryAfterMs, room, waitPath, null);
    }
}
