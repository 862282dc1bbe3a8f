package sluice.client;

import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/** The headers that each request has. No error shows a value, which may be a secret. */
final class Headers {
    /** These describe one request, or would change how it or its response is read. */
    private static final Set<String> RESERVED = Set.of(
        "accept-encoding", "connection", "content-encoding", "content-length", "content-type", "expect",
        "idempotency-key", "sluice-lane", "sluice-protocol", "te", "traceparent", "transfer-encoding",
        "upgrade");
    /** Without it, a node answers in the forms of release 0cc466a9, and guards no hold with a tag. */
    private static final String PROTOCOL = "7";

    private Headers() {}

    static String lines(String host, ClientOptions options) {
        var headers = new LinkedHashMap<String, String>();
        if (!options.token.isEmpty()) {
            headers.put("authorization", "Bearer " + options.token);
        }
        options.headers.forEach((name, value) -> add(headers, name, value));
        headers.putIfAbsent("host", host);
        // Without these two, a node takes the client for a package of release eeea3107.
        headers.merge("user-agent", "sluice-java/" + Routes.VERSION, (shop, own) -> shop + " " + own);
        headers.putIfAbsent("accept", "*/*");
        headers.put("sluice-protocol", PROTOCOL);
        var lines = new StringBuilder();
        headers.forEach((name, value) -> lines.append(name).append(": ").append(value).append("\r\n"));
        return lines.toString();
    }

    private static void add(Map<String, String> headers, String name, String value) {
        if (name == null || !name.matches("[\\w!#$%&'*+.^`|~-]+")) {
            throw new IllegalArgumentException("the name of a header is empty, or has an invalid character");
        }
        String key = name.toLowerCase(Locale.ROOT);
        if (RESERVED.contains(key)) {
            throw invalid(name, "is reserved for the client");
        }
        if (headers.containsKey(key)) {
            throw invalid(name, "is set twice: check headers and token");
        }
        if (value == null || !value.strip().matches("[ -~]+")) {
            throw invalid(name, "needs a text of printable ASCII characters");
        }
        headers.put(key, value.strip());
    }

    private static IllegalArgumentException invalid(String name, String why) {
        return new IllegalArgumentException("the header " + name + " " + why);
    }
}
