package sluice.client;

import java.util.Set;
import java.util.regex.Pattern;

/**
 * Failures that a proxy causes.
 *
 * <p>A proxy can replace the response to a request that a node has executed: nginx answers 404 if it lacks
 * its page for a timeout. So even its refusal leaves the outcome unknown.
 */
final class Proxies {
    /** These ask for a retry. */
    private static final Set<Integer> TEMPORARY = Set.of(408, 425, 429);
    /** The rest of a page may repeat a secret header. */
    private static final Pattern TITLE = Pattern.compile("(?i)<title>([ -;=-~]{1,100})</title>");
    private static final Pattern TLS_REFUSAL =
        Pattern.compile("alert.*(certificate|unknown.ca|handshake.failure)");

    private Proxies() {}

    /** For a response that is not from Sluice. */
    static Failure failureOf(ResponseReader.Response response) {
        int code = response.code();
        var title = TITLE.matcher(response.text());
        String status = "HTTP " + code + (title.find() ? " (" + title.group(1) + ")" : "");
        if (code >= 300 && code < 500 && !TEMPORARY.contains(code)) {
            return Failure.refusal("a proxy has refused the request with " + status, true);
        }
        return Failure.ofNode(status + " without an answer of Sluice", true);
    }

    static Failure failureOf(Exception error, boolean wasSent) {
        if (!TLS_REFUSAL.matcher(error.toString()).find()) {
            return Failure.ofNode(error.toString(), wasSent);
        }
        String cause = "the TLS handshake was refused, check the client certificate: " + error.getMessage();
        return Failure.refusal(cause, wasSent);
    }
}
