package sluice.shop;

import java.util.List;
import java.util.Map;
import java.util.Objects;

/** A JSON object of a reply. An absent field is null, false or an empty list. */
record Document(Map<?, ?> fields) {
    String status() {
        return text("status");
    }

    String text(String name) {
        return Objects.toString(fields.get(name), null);
    }

    boolean isSet(String name) {
        return Boolean.TRUE.equals(fields.get(name));
    }

    Long number(String name) {
        String digits = text(name);
        return digits == null ? null : Long.parseUnsignedLong(digits);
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
        return fields.get(name) instanceof Map<?, ?> object ? new Document(object) : null;
    }

    List<Document> list(String name) {
        return fields.get(name) instanceof List<?> list
            ? list.stream().map(element -> new Document((Map<?, ?>) element)).toList()
            : List.of();
    }
}
