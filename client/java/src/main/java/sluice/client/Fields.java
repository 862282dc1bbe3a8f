package sluice.client;

import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** The arguments and the options of a call. None is null, which the server takes for "omitted". */
final class Fields {
    private final Map<String, Object> values = new LinkedHashMap<>();

    Fields put(String name, String text) {
        // UTF-8 would replace it by a question mark, and so give two users one name.
        if (!StandardCharsets.UTF_8.newEncoder().canEncode(Objects.requireNonNull(text, name))) {
            throw new IllegalArgumentException(name + " contains half of a surrogate pair");
        }
        values.put(name, text);
        return this;
    }

    Fields put(String name, long number) {
        // The server refuses a JSON number that JavaScript might have rounded.
        values.put(name, number < 1L << 53 ? number : Long.toString(number));
        return this;
    }

    Fields put(String name, boolean flag) {
        values.put(name, flag);
        return this;
    }

    Fields put(String name, List<Item> items) {
        values.put(name, Objects.requireNonNull(items, name).stream()
            .map(item -> new Fields().put("product", item.product()).put("quantity", item.quantity()).values)
            .toList());
        return this;
    }

    Map<String, Object> toMap() {
        return new LinkedHashMap<>(values);
    }
}
