package sluice.shop;

/**
 * The cart holds nothing.
 *
 * @param turnEndsMs until when it can be filled again, or null if it has no turn from a waiting room
 */
public record Released(Long turnEndsMs) implements ReleaseResult {}
