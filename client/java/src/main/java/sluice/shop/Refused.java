package sluice.shop;

import java.util.List;

/**
 * Nothing has changed.
 *
 * @param reason a status such as {@code limit_reached}, or {@code paused}
 * @param opensMs null unless it is known, as is {@code retryAfterMs}
 */
public record Refused(String reason, String message, List<RefusedItem> items, Long opensMs, Long retryAfterMs)
        implements HoldResult, ReleaseResult, TakeBackResult {}
