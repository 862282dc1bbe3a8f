package sluice.client;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import sluice.client.SluiceException.Rejected;

/**
 * An answer, with the HTTP status and the document that it came in.
 *
 * @param inDoubt whether an earlier copy of the request may have arrived, or may still arrive
 */
record Reply(int code, Answer answer, Map<String, Object> document, boolean inDoubt) implements Result {
    /** Takes over the document, which may also be the error page of a proxy. */
    static Result of(int code, Map<String, Object> document, Request request) {
        if (!(document.get(code == 200 ? "status" : "code") instanceof String status)) {
            return Failure.ofNode("HTTP " + code + " without an answer of Sluice", true);
        }
        var fields = code == 200 && request.route().isView() ? new LinkedHashMap<String, Object>() : document;
        fields.put("status", status);
        fields.put("ok", code == 200 && !status.equals("queueing"));
        fields.put("id", request.id().isEmpty() ? document.getOrDefault("id", "") : request.id());
        var answer = new Answer(fields);
        if (code < 500) {
            return new Reply(code, answer, document, false);
        }
        return new Failure(Objects.requireNonNullElse(answer.detail(), status), true,
            answer.numberOrZero("retry_after_ms"), false);
    }

    Status status() {
        return answer.status();
    }

    Reply withAnswer(Map<String, ?> changes) {
        return new Reply(code, new Answer(answer.with(changes)), document, inDoubt);
    }

    <T> T record(Function<Map<?, ?>, T> view) {
        if (!answer.ok()) {
            throw new Rejected(answer);
        }
        return view.apply(document);
    }

    <T> Optional<T> recordIfAny(Function<Map<?, ?>, T> view) {
        return code == 404 ? Optional.empty() : Optional.of(record(view));
    }
}
