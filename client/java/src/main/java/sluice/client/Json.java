package sluice.client;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.stream.Collectors;

/** Reads and writes JSON, which the JDK cannot. Bad input is an IllegalArgumentException. */
final class Json {
    /** Protects the stack. A document of Sluice has three levels. */
    private static final int DEPTH_MAX = 64;

    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Reads an object. Its values are maps, lists, strings, BigDecimals, booleans and null. */
    static Map<String, Object> read(String text) {
        var json = new Json(text);
        json.require(json.skip("{"));
        var object = json.object(0);
        json.require(text.substring(json.at).isBlank());
        return object;
    }

    static String write(Object value) {
        if (value instanceof Map<?, ?> map) {
            var object = new StringJoiner(",", "{", "}");
            map.forEach((name, field) -> object.add(write(name) + ":" + write(field)));
            return object.toString();
        }
        if (value instanceof List<?> list) {
            return list.stream().map(Json::write).collect(Collectors.joining(",", "[", "]"));
        }
        return value instanceof String string ? quote(string) : String.valueOf(value);
    }

    private static String quote(String string) {
        var quoted = new StringBuilder("\"");
        for (char c : string.toCharArray()) {
            if (c < ' ' || c == '"' || c == '\\') {
                quoted.append("\\u").append(HexFormat.of().toHexDigits(c));
            } else {
                quoted.append(c);
            }
        }
        return quoted.append('"').toString();
    }

    private Object value(int depth) {
        require(depth < DEPTH_MAX);
        if (skip("\"")) {
            return string();
        } else if (skip("{")) {
            return object(depth + 1);
        } else if (skip("[")) {
            return array(depth + 1);
        }
        int start = at;
        while (at < text.length() && ",]}".indexOf(text.charAt(at)) < 0) {
            at++;
        }
        String word = text.substring(start, at).strip();
        return switch (word) {
            case "null" -> null;
            case "true", "false" -> Boolean.valueOf(word);
            default -> new BigDecimal(word);
        };
    }

    private Map<String, Object> object(int depth) {
        var object = new LinkedHashMap<String, Object>();
        while (!skip("}")) {
            require((object.isEmpty() || skip(",")) && skip("\""));
            String name = string();
            require(skip(":"));
            object.put(name, value(depth));
        }
        return object;
    }

    private List<Object> array(int depth) {
        var array = new ArrayList<>();
        while (!skip("]")) {
            require(array.isEmpty() || skip(","));
            array.add(value(depth));
        }
        return array;
    }

    private String string() {
        var string = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) {
            string.append(c == '\\' ? unescape(next()) : c);
        }
        return string.toString();
    }

    private char unescape(char letter) {
        if (letter == 'u') {
            return (char) HexFormat.fromHexDigits(new String(new char[] {next(), next(), next(), next()}));
        }
        int index = "\"\\/bfnrt".indexOf(letter);
        require(index >= 0);
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    private char next() {
        require(at < text.length());
        return text.charAt(at++);
    }

    private boolean skip(String token) {
        while (at < text.length() && Character.isWhitespace(text.charAt(at))) {
            at++;
        }
        boolean isThere = text.startsWith(token, at);
        at += isThere ? token.length() : 0;
        return isThere;
    }

    private void require(boolean holds) {
        if (!holds) {
            throw new IllegalArgumentException("malformed JSON at character " + at);
        }
    }
}
