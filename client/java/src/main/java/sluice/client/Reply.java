package sluice.client;

import java.math.BigDecimal;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import sluice.client.ResponseReader.Response;
import sluice.client.SluiceException.Rejected;

/**
 * An answer, with the HTTP status and the document that it came in.
 *
 * @param fields those of the {@link Answer}, which is made only for a caller that reads it
 * @param inDoubt whether an earlier copy of the request may have arrived, or may still arrive
 * @param product the only one of a hold, for which a refusal can have {@link #ANY_PRODUCT}; or else null
 */
record Reply(
        int code, Status status, Map<?, ?> fields, Map<String, Object> document, boolean inDoubt,
        String product)
        implements Result {
    static final String ANY_PRODUCT = "\0";

    private static final Map<String, Status> STATUSES =
        Arrays.stream(Status.values()).collect(Collectors.toMap(Status::toString, status -> status));

    /** Takes over the document, which may also be the error page of a proxy. */
    static Result of(Response response, int code, Map<String, Object> document, Request request) {
        // The error of a gateway can also have a code, such as `expired`.
        boolean isForeign = code != 200 && !(document.get("status") instanceof BigDecimal);
        if (isForeign || !(document.get(code == 200 ? "status" : "code") instanceof String status)) {
            return Proxies.failureOf(response);
        }
        var fields = code == 200 && request.route().isView() ? new LinkedHashMap<String, Object>() : document;
        fields.put("status", status);
        fields.put("ok", code == 200 && !status.equals("queueing"));
        fields.put("id", request.id().isEmpty() ? document.getOrDefault("id", "") : request.id());
        var known = STATUSES.getOrDefault(status, Status.UNKNOWN);
        var reply = new Reply(code, known, fields, document, false, null);
        if (code < 500) {
            return reply;
        }
        String cause = Objects.requireNonNullElse(reply.answer().detail(), status);
        return Failure.later(cause, reply.answer().numberOrZero("retry_after_ms"));
    }

    /** The same for a document in a batch or a frame, where the status of a problem is its HTTP status. */
    static Result ofAnswer(Response response, Map<String, Object> answer, Request request) {
        int code = answer.get("status") instanceof BigDecimal number ? number.intValue() : 200;
        return of(response, code, answer, request);
    }

    Reply about(String onlyProduct) {
        return new Reply(code, status, fields, document, inDoubt, onlyProduct);
    }

    Reply withDoubt(boolean isInDoubt) {
        return new Reply(code, status, fields, document, isInDoubt, product);
    }

    Answer answer() {
        return new Answer(product == null || code == 200 ? fields : (Map<?, ?>) withProduct(fields));
    }

    /** Whether a hold has done nothing, because its cart has another tag. */
    boolean refusesTag(Request request) {
        return status == Status.CHANGED && request.route() == ShopCall.HOLD
                && document.get("tag") instanceof String;
    }

    <T> T record(Function<Map<?, ?>, T> view) {
        if (!answer().ok()) {
            throw new Rejected(answer());
        }
        return view.apply(document);
    }

    <T> Optional<T> recordIfAny(Function<Map<?, ?>, T> view) {
        return code == 404 ? Optional.empty() : Optional.of(record(view));
    }

    private Object withProduct(Object value) {
        return switch (value) {
            case String text -> text.replace(ANY_PRODUCT, product);
            case List<?> list -> list.stream().map(this::withProduct).toList();
            case Map<?, ?> object -> {
                var copy = new LinkedHashMap<Object, Object>(object);
                copy.replaceAll((name, field) -> withProduct(field));
                yield copy;
            }
            case null, default -> value;
        };
    }
}
