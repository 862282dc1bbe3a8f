package sluice.client;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

/**
 * What each attempt of a call sends.
 *
 * @param id is empty if there is none, and so is the trace
 * @param inPath the fields of the path as members of a JSON object, each with a comma before it
 * @param body the other fields in the same form
 * @param waitMs how long the server may wait for events, which adds to the timeouts
 */
record Request(Route route, String path, String id, String inPath, String body, String trace, long waitMs) {
    private static final long DAY_MS = 86_400_000;

    /** Puts each field into the path, the query, the id or the body. */
    static Request of(Route route, Fields fields, String trace) {
        String path = route.path();
        String id = "";
        long waitMs = route.waitMs();
        var inPath = new StringBuilder(0);
        var body = new StringBuilder(96);
        boolean hasPlaceholders = path.indexOf('{') >= 0;
        for (var field : fields.values.entrySet()) {
            String name = field.getKey();
            Object value = field.getValue();
            if (name.equals("id")) {
                id = text(name, value);
            }
            if (hasPlaceholders && route.path().contains("{" + name + "}")) {
                String text = text(name, value);
                // Proxies would remove these segments.
                String segment = text.equals(".") || text.equals("..") ? "," + text : escape(text);
                path = path.replace("{" + name + "}", segment);
                Json.writeMember(inPath, name, text);
            } else if (route.query().contains(name)) {
                path += (path.contains("?") ? "&" : "?") + name + "=" + escape(value.toString());
                if (name.equals("wait_ms") && value instanceof Long ms) {
                    waitMs = Math.max(0, Math.min(ms, DAY_MS));
                }
            } else if (!name.equals("id")) {
                Json.writeMember(body, name, value);
            }
        }
        return new Request(route, path, id, inPath.toString(), body.toString(), trace, waitMs);
    }

    Request withId(String newId) {
        return new Request(route, path, newId, inPath, body, trace, waitMs);
    }

    /** The form in a batch. */
    String asCall() {
        var call = new StringBuilder(96 + body.length()).append("{\"call\":\"");
        call.append(route.operation()).append('"');
        if (route.takesId()) {
            Json.writeMember(call, "id", id);
        }
        if (!trace.isEmpty()) {
            Json.writeMember(call, "traceparent", trace);
        }
        return call.append(inPath).append(body).append('}').toString();
    }

    /** Returns a display string of RFC 9651, which can hold any text. */
    String idempotencyKey() {
        return "%\"" + escape(id) + "\"";
    }

    private static String text(String name, Object value) {
        if ("".equals(value)) {
            throw new IllegalArgumentException(name + " is empty");
        }
        return value.toString();
    }

    private static String escape(String text) {
        var escaped = new StringBuilder(text.length());
        for (byte b : text.getBytes(StandardCharsets.UTF_8)) {
            if (b > 0 && (Character.isLetterOrDigit(b) || "-._".indexOf(b) >= 0)) {
                escaped.append((char) b);
            } else {
                escaped.append('%').append(HexFormat.of().toHexDigits(b));
            }
        }
        return escaped.toString();
    }
}
