// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.Locale;

/** The outcome of a request. */
public enum Status {
    RESERVED, CONFIRMED, CANCELLED, EXPIRED, PAID, SOLD, REFUND, NOT_HELD, DONE, INSUFFICIENT,
    SOLD_OUT, LIMIT_REACHED, NOT_OPEN, CLOSED, BANNED, BAD_TICKET, LIMITED, QUEUEING, REFUSED,
    TOMBSTONE, ID_CONFLICT, TOO_LONG, CHANGED, NOT_SOLD, FOLDED, UNVERIFIABLE, NOT_ACCEPTED,
    KEY_MISSING, SECRET_CHANGED, NESTED, UNKNOWN_PRODUCT, UNKNOWN_RESERVATION, STOCK_DIFFERS,
    SEALED, BAD_MOMENT, RETIRED, IN_USE, UNKNOWN_SALE, SALE_IN_USE, IN_OTHER_SALE, KEY_CONFLICT,
    NO_KEY, HAS_LINE, JOINED, ADMITTED, PLACE_PASSED, BAD_PLACE, UNKNOWN_LINE, WRONG_PHASE,
    UNKNOWN_GROUP, NOT_MEMBER, PARKED, UNKNOWN_DEAD_LETTER, GAP, INVALID, TOO_OLD, MAYBE_FORGOTTEN,
    FULL, UNAVAILABLE, OUTCOME_UNKNOWN, UNAUTHENTICATED, FORBIDDEN, NEEDS_UPGRADE,
    /** A value of a later server. */
    UNKNOWN;

    /** Returns the name in lower case, as the server writes it. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
