package sluice.client;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * What each attempt of a call sends.
 *
 * @param fragile the fields of the path that a proxy could change, each with its escaped text
 * @param id is empty if there is none, and so is the trace
 * @param inPath the fields of the path as members of a JSON object, each with a comma before it
 * @param body the other fields in the same form
 * @param waitMs how long the server may wait for events, which adds to the timeouts
 * @param shopCall if it is not null, the request has no path and no body
 * @param tag the state of the cart that a hold expects, or null for a new cart
 */
record Request(
        Route route, String path, Map<String, String> fragile,
        String id, String inPath, String body, String trace, long waitMs, ShopCall shopCall, String tag) {
    private static final long DAY_MS = 86_400_000;
    /** What a call in a batch has besides its fields. */
    private static final int CALL_BYTES = 48;
    /** Many proxies decode and normalise a path. That changes none of these texts. */
    private static final Pattern SAFE_SEGMENT = Pattern.compile("(?!\\.\\.?$)[\\w.:@-]+");

    /** Puts each field into the path, the query, the id or the body. */
    static Request of(Route route, Fields fields, String trace) {
        if (fields.shopCall != null) {
            return new Request(route, "", Map.of(), "", "", "", trace, 0, fields.shopCall, null);
        }
        String path = route.path();
        var fragile = new TreeMap<String, String>();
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
                if (SAFE_SEGMENT.matcher(text).matches()) {
                    path = path.replace("{" + name + "}", text);
                } else {
                    fragile.put(name, escape(text));
                }
                Json.writeMember(inPath, name, text);
            } else if (route.query().contains(name)) {
                path = withQuery(path, name, escape(value.toString()));
                if (name.equals("wait_ms") && value instanceof Long ms) {
                    waitMs = Math.max(0, Math.min(ms, DAY_MS));
                }
            } else if (!name.equals("id")) {
                Json.writeMember(body, name, value);
            }
        }
        return new Request(
            route, path, fragile, id, inPath.toString(), body.toString(), trace, waitMs, null, null);
    }

    Request withId(String newId) {
        return new Request(route, path, fragile, newId, inPath, body, trace, waitMs, shopCall, tag);
    }

    Request withTag(String newTag) {
        return new Request(route, path, fragile, id, inPath, body, trace, waitMs, shopCall, newTag);
    }

    /** The path and the query, which has the fragile texts. */
    String target() {
        String target = path;
        for (var field : fragile.entrySet()) {
            target = target.replace("{" + field.getKey() + "}", ",query");
            target = withQuery(target, "path_" + field.getKey(), field.getValue());
        }
        return target;
    }

    /** About its bytes in a batch or a frame. */
    int length() {
        int fields = shopCall != null ? shopCall.length() : CALL_BYTES + inPath.length() + body.length();
        return fields + id.length() + trace.length();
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

    private static String withQuery(String target, String name, String escaped) {
        return target + (target.contains("?") ? "&" : "?") + name + "=" + escaped;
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
