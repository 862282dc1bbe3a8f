package sluice.client;

/**
 * An attempt without an answer.
 *
 * @param wasSent is false only if no node can have received the request
 * @param isLocal whether the attempt has ended in the client, and so says nothing about a node
 */
record Failure(String cause, boolean wasSent, long retryAfterMs, boolean isLocal) implements Result {
    static Failure ofNode(String cause, boolean wasSent) {
        return new Failure(cause, wasSent, 0, false);
    }

    static Failure local(String cause, boolean wasSent) {
        return new Failure(cause, wasSent, 0, true);
    }
}
