package sluice.shop;

import java.util.List;

/**
 * Nothing has changed.
 *
 * @param reason a status such as {@code limit_reached}, or {@code paused}
 * @param opensMs null unless it is known, as is {@code retryAfterMs}
 * @param room the drop whose waiting room can help, or null
 * @param waitPath where to send the buyer then; add {@code ?to=} with the way back
 */
public record Refused(
        String reason, String message, List<RefusedItem> items, Long opensMs, Long retryAfterMs,
        String room, String waitPath)
        implements HoldResult, ReleaseResult, TakeBackResult {}
