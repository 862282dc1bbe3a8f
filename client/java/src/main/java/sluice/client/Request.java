package sluice.client;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.regex.Pattern;

/** What each attempt of a call sends. The id is empty if there is none. */
record Request(Route route, String path, String id, String body) {
    private static final Pattern PLACEHOLDER = Pattern.compile("\\{(\\w+)}");

    /** Puts each field into the path, the id or the body. */
    static Request of(Route route, Fields fields) {
        var body = fields.toMap();
        String id = body.containsKey("id") ? text("id", body.get("id")) : "";
        String path = PLACEHOLDER.matcher(route.path()).replaceAll(found -> {
            String text = text(found.group(1), body.remove(found.group(1)));
            // Proxies would remove these segments.
            return text.equals(".") || text.equals("..") ? "," + text : escape(text);
        });
        body.remove("id");
        return new Request(route, path, id, Json.write(body));
    }

    Request withId(String newId) {
        return new Request(route, path, newId, body);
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
        var escaped = new StringBuilder();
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
