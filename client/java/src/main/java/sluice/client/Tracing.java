package sluice.client;

import java.util.function.Supplier;
import java.util.regex.Pattern;

/** The W3C trace context of a call. */
final class Tracing {
    /** The jar does not need OpenTelemetry, and uses it only if the program has it. */
    static final Supplier<String> OF_CURRENT_SPAN = findOpenTelemetry();

    private static final Pattern WELL_FORMED = Pattern.compile("[0-9a-zA-Z-]{55,256}");

    private Tracing() {}

    /** A shop may pass on the header of a stranger. The standard says to ignore an invalid one. */
    static String checked(String traceparent) {
        return traceparent != null && WELL_FORMED.matcher(traceparent).matches() ? traceparent : "";
    }

    private static Supplier<String> findOpenTelemetry() {
        try {
            var span = Class.forName("io.opentelemetry.api.trace.Span");
            var current = span.getMethod("current");
            var contextOf = span.getMethod("getSpanContext");
            var isValid = contextOf.getReturnType().getMethod("isValid");
            var traceId = contextOf.getReturnType().getMethod("getTraceId");
            var spanId = contextOf.getReturnType().getMethod("getSpanId");
            var flagsOf = contextOf.getReturnType().getMethod("getTraceFlags");
            var asHex = flagsOf.getReturnType().getMethod("asHex");
            return () -> {
                try {
                    Object context = contextOf.invoke(current.invoke(null));
                    if (!(Boolean) isValid.invoke(context)) {
                        return null;
                    }
                    Object flags = asHex.invoke(flagsOf.invoke(context));
                    return "00-" + traceId.invoke(context) + "-" + spanId.invoke(context) + "-" + flags;
                } catch (ReflectiveOperationException error) {
                    return null;
                }
            };
        } catch (ReflectiveOperationException | LinkageError absent) {
            return () -> null;
        }
    }
}
