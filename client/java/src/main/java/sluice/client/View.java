package sluice.client;

import java.math.BigDecimal;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;

/** An immutable JSON object, to which the generated classes give types. */
abstract class View {
    private final Map<?, ?> fields;

    View(Map<?, ?> fields) {
        this.fields = fields;
    }

    /** Returns JSON, also with the fields that this version does not know. */
    @Override
    public String toString() {
        return Json.write(fields);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof View view && fields.equals(view.fields);
    }

    @Override
    public int hashCode() {
        return fields.hashCode();
    }

    /** Converts the value of a getter to the form that reading its JSON gives. */
    static Object toJson(Object value) {
        if (value instanceof View view) {
            return view.fields;
        } else if (value instanceof List<?> list) {
            return list.stream().map(View::toJson).toList();
        } else if (value instanceof Long number) {
            return BigDecimal.valueOf(number);
        }
        return value instanceof Enum<?> ? value.toString() : value;
    }

    String text(String name) {
        return Objects.toString(fields.get(name), null);
    }

    List<String> texts(String name) {
        return fields.get(name) instanceof List<?> list
            ? list.stream().map(Object::toString).toList()
            : List.of();
    }

    Boolean flag(String name) {
        return (Boolean) fields.get(name);
    }

    boolean isSet(String name) {
        return Boolean.TRUE.equals(fields.get(name));
    }

    long numberOrZero(String name) {
        return Objects.requireNonNullElse(number(name), 0L);
    }

    Long number(String name) {
        String digits = text(name);
        return digits == null ? null : Long.parseUnsignedLong(digits);
    }

    <E extends Enum<E>> E constant(String name, E unknown) {
        try {
            String constant = String.valueOf(fields.get(name)).toUpperCase(Locale.ROOT);
            return Enum.valueOf(unknown.getDeclaringClass(), constant);
        } catch (IllegalArgumentException later) {
            return unknown;
        }
    }

    <T> T record(String name, Function<Map<?, ?>, T> view) {
        return fields.get(name) instanceof Map<?, ?> object ? view.apply(object) : null;
    }

    <T> List<T> list(String name, Function<Map<?, ?>, T> view) {
        return fields.get(name) instanceof List<?> list
            ? list.stream().map(element -> view.apply((Map<?, ?>) element)).toList()
            : List.of();
    }
}
