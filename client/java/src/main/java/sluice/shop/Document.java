package sluice.shop;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;

/**
 * A JSON object of a reply. An absent field is null, false or an empty list.
 *
 * @param product the only one of a hold, or null
 */
record Document(Map<?, ?> fields, String product) {
    String status() {
        return text("status");
    }

    String text(String name) {
        return Objects.toString(fields.get(name), null);
    }

    /** A refusal can have the character NUL in the place of the product. */
    String textWithProduct(String name) {
        String text = text(name);
        return text == null || product == null ? text : text.replace("\0", product);
    }

    boolean isSet(String name) {
        return Boolean.TRUE.equals(fields.get(name));
    }

    Long number(String name) {
        Object value = fields.get(name);
        if (value instanceof Number number) {
            return number.longValue();
        }
        return value == null ? null : Long.parseUnsignedLong(value.toString());
    }

    long numberOrZero(String name) {
        return Objects.requireNonNullElse(number(name), 0L);
    }

    /** For a time or a limit, in which 0 and 2^64 - 1 mean that there is none. */
    Long bound(String name) {
        long bound = numberOrZero(name);
        return bound > 0 ? bound : null;
    }

    Document object(String name) {
        return fields.get(name) instanceof Map<?, ?> object ? new Document(object, product) : null;
    }

    <T> List<T> list(String name, Function<Document, T> reader) {
        if (!(fields.get(name) instanceof List<?> elements)) {
            return List.of();
        }
        var list = new ArrayList<T>(elements.size());
        for (Object element : elements) {
            list.add(reader.apply(new Document((Map<?, ?>) element, product)));
        }
        return Collections.unmodifiableList(list);
    }
}
