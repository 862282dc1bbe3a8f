package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** The arguments and the options of a call. None is null, which the server takes for "omitted". */
final class Fields {
    final Map<String, Object> values = new LinkedHashMap<>();
    /** 0 and null mean those of the client. */
    long timeoutMs;
    String traceparent;
    /** If it is not null, it has the arguments, and the values are its options. */
    ShopCall shopCall;

    static String checked(String name, String text) {
        // UTF-8 would replace it by a question mark, and so give two users one name.
        if (hasLoneSurrogate(Objects.requireNonNull(text, name))) {
            throw new IllegalArgumentException(name + " contains half of a surrogate pair");
        }
        return text;
    }

    Fields put(String name, String text) {
        values.put(name, checked(name, text));
        return this;
    }

    Fields put(String name, long number) {
        values.put(name, exact(number));
        return this;
    }

    Fields put(String name, boolean flag) {
        values.put(name, flag);
        return this;
    }

    Fields put(String name, List<Item> items) {
        var objects = new Object[Objects.requireNonNull(items, name).size()];
        int index = 0;
        for (var item : items) {
            var object = new Fields().put("product", item.product()).put("quantity", item.quantity());
            objects[index++] = object.values;
        }
        values.put(name, List.of(objects));
        return this;
    }

    /** Takes numbers or constants. */
    Fields putAll(String name, List<?> list) {
        values.put(name, Objects.requireNonNull(list, name).stream()
            .map(value -> value instanceof Long number ? exact(number) : value.toString()).toList());
        return this;
    }

    Fields copy() {
        var copy = new Fields();
        copy.values.putAll(values);
        copy.timeoutMs = timeoutMs;
        copy.traceparent = traceparent;
        return copy;
    }

    /** The server refuses a JSON number that JavaScript might have rounded. */
    private static Object exact(long number) {
        return number < 1L << 53 ? (Object) number : Long.toString(number);
    }

    private static boolean hasLoneSurrogate(String text) {
        for (int at = 0; at < text.length(); at++) {
            if (Character.isSurrogate(text.charAt(at)) && Character.charCount(text.codePointAt(at++)) == 1) {
                return true;
            }
        }
        return false;
    }
}
