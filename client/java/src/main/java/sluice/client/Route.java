package sluice.client;

/**
 * A kind of request.
 *
 * @param path has placeholders in braces
 * @param takesId whether the id is the header Idempotency-Key
 * @param waitMs how long the server may wait for events, which adds to the timeouts
 */
record Route(String method, String path, boolean takesId, long waitMs) {
    Route(String method, String path, boolean takesId) {
        this(method, path, takesId, 0);
    }
}
