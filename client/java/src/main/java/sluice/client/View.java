package sluice.client;

import java.util.LinkedHashMap;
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

    Map<?, ?> with(Map<String, ?> changes) {
        var changed = new LinkedHashMap<Object, Object>(fields);
        changed.putAll(changes);
        return changed;
    }

    String text(String name) {
        return Objects.toString(fields.get(name), null);
    }

    Boolean flag(String name) {
        return (Boolean) fields.get(name);
    }

    Long number(String name) {
        String digits = text(name);
        return digits == null ? null : Long.parseUnsignedLong(digits);
    }

    <E extends Enum<E>> E constant(String name, E unknown) {
        try {
            return Enum.valueOf(unknown.getDeclaringClass(), text(name).toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException later) {
            return unknown;
        }
    }

    <T> List<T> list(String name, Function<Map<?, ?>, T> view) {
        return fields.get(name) instanceof List<?> list
            ? list.stream().map(element -> view.apply((Map<?, ?>) element)).toList()
            : List.of();
    }
}
