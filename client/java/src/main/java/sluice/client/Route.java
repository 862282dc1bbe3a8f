package sluice.client;

import java.util.List;

/**
 * A kind of request.
 *
 * @param path has placeholders in braces
 * @param takesId whether the id is the header Idempotency-Key
 * @param waitMs how long the server waits for events, unless the call says otherwise
 * @param isView whether a success has other fields than an answer
 */
record Route(
        String operation, String method, String path, Kind kind,
        boolean takesId, List<String> query, long waitMs, boolean isView) {

    boolean isRead() {
        return method.equals("GET");
    }

    Route inLane(Kind lane) {
        return new Route(operation, method, path, lane, takesId, query, waitMs, isView);
    }

    /** A call waits only behind those of its own kind. */
    enum Kind {
        HOLD, PAY, TAKE, SETTLE, ASK, ALONE, WAIT, PROBE;

        boolean isFramed() {
            return this == HOLD || this == PAY;
        }

        boolean isBatched() {
            return this == TAKE || this == SETTLE || this == ASK;
        }
    }
}
