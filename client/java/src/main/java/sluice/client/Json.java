package sluice.client;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Reads and writes JSON, which the JDK cannot. Bad input is an IllegalArgumentException. */
final class Json {
    /** Protects the stack. A document of Sluice has three levels. */
    private static final int DEPTH_MAX = 64;
    /** Each number of this length fits into a long. */
    private static final int LONG_DIGITS = 18;

    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Reads an object. Its values are maps, lists, strings, BigDecimals, booleans and null. */
    static Map<String, Object> read(String text) {
        var json = new Json(text);
        json.require(json.skip('{'));
        var object = json.object(0);
        json.require(text.substring(json.at).isBlank());
        return object;
    }

    /** Takes a value that was read. Any other than an object becomes an empty one. */
    @SuppressWarnings("unchecked")
    static Map<String, Object> asObject(Object value) {
        return value instanceof Map<?, ?> ? (Map<String, Object>) value : Map.of();
    }

    static String write(Object value) {
        var json = new StringBuilder();
        write(json, value);
        return json.toString();
    }

    /** Writes a comma, and a member of an object. */
    static void writeMember(StringBuilder json, String name, Object value) {
        quote(json.append(','), name);
        write(json.append(':'), value);
    }

    private static void write(StringBuilder json, Object value) {
        int start = json.length();
        if (value instanceof String string) {
            quote(json, string);
        } else if (value instanceof Map<?, ?> map) {
            map.forEach((name, field) -> writeMember(json, name.toString(), field));
            enclose(json, start, '{', '}');
        } else if (value instanceof List<?> list) {
            list.forEach(element -> write(json.append(','), element));
            enclose(json, start, '[', ']');
        } else {
            json.append(value);
        }
    }

    /** Replaces the comma before the first element. */
    static void enclose(StringBuilder json, int start, char opening, char closing) {
        json.setLength(Math.max(json.length(), start + 1));
        json.append(closing).setCharAt(start, opening);
    }

    static void quote(StringBuilder json, String string) {
        json.append('"');
        int plainFrom = 0;
        for (int index = 0; index < string.length(); index++) {
            char c = string.charAt(index);
            if (c < ' ' || c == '"' || c == '\\') {
                json.append(string, plainFrom, index).append("\\u").append(HexFormat.of().toHexDigits(c));
                plainFrom = index + 1;
            }
        }
        json.append(string.substring(plainFrom)).append('"');
    }

    private Object value(int depth) {
        require(depth < DEPTH_MAX);
        if (skip('"')) {
            return string();
        } else if (skip('{')) {
            return object(depth + 1);
        } else if (skip('[')) {
            return array(depth + 1);
        }
        int start = at;
        long number = 0;
        for (; at < text.length() && text.charAt(at) >= '0' && text.charAt(at) <= '9'; at++) {
            number = 10 * number + text.charAt(at) - '0';
        }
        if (at > start && at - start <= LONG_DIGITS && text.startsWith(",", at)) {
            return BigDecimal.valueOf(number);
        }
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
        while (!skip('}')) {
            require((object.isEmpty() || skip(',')) && skip('"'));
            String name = string();
            require(skip(':'));
            object.put(name, value(depth));
        }
        return object;
    }

    private List<Object> array(int depth) {
        var array = new ArrayList<>();
        while (!skip(']')) {
            require(array.isEmpty() || skip(','));
            array.add(value(depth));
        }
        return array;
    }

    private String string() {
        int start = at;
        while (at < text.length() && text.charAt(at) != '"' && text.charAt(at) != '\\') {
            at++;
        }
        if (text.startsWith("\"", at)) {
            return text.substring(start, at++);
        }
        var string = new StringBuilder().append(text, start, at);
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

    private boolean skip(char token) {
        while (at < text.length() && text.charAt(at) <= ' ') {
            at++;
        }
        boolean isThere = at < text.length() && text.charAt(at) == token;
        at += isThere ? 1 : 0;
        return isThere;
    }

    private void require(boolean holds) {
        if (!holds) {
            throw new IllegalArgumentException("malformed JSON at character " + at);
        }
    }
}
