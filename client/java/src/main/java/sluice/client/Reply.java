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
 */
record Reply(int code, Status status, Map<?, ?> fields, Map<String, Object> document, boolean inDoubt)
        implements Result {
    private static final Map<String, Status> STATUSES =
        Arrays.stream(Status.values()).collect(Collectors.toMap(Status::toString, status -> status));
    /** Release eeea3107 lacks these. */
    private static final List<Route> LATER_ROUTES =
        List.of(Routes.HOLD_CART, Routes.CONFIRM_CART, Routes.SET_STOCK);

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
        var reply = new Reply(code, STATUSES.getOrDefault(status, Status.UNKNOWN), fields, document, false);
        if (reply.isFromOlderNode() && SluiceShopCall.uses(request.route())) {
            return reply.asNeedsUpgrade("Shop needs version 0.1.2 or later on each node: upgrade all nodes");
        }
        if (reply.isFromOlderNode() && LATER_ROUTES.contains(request.route())) {
            return reply.asNeedsUpgrade("a node runs a release without this request: upgrade all nodes");
        }
        if (code < 500) {
            return reply;
        }
        String cause = Objects.requireNonNullElse(reply.answer().detail(), status);
        return Failure.later(cause, reply.answer().numberOrZero("retry_after_ms"));
    }

    Answer answer() {
        return new Answer(fields);
    }

    Reply withAnswer(Map<String, ?> changes) {
        var changed = answer().with(changes);
        var newStatus = STATUSES.getOrDefault(changed.get("status"), Status.UNKNOWN);
        return new Reply(code, newStatus, changed, document, inDoubt);
    }

    /** Whether a hold has done nothing because of its tag: the cart has another, or the node knows none. */
    boolean refusesTag(Request request) {
        if (request.tag() == null) {
            return false;
        }
        if (status == Status.CHANGED) {
            return document.get("tag") instanceof String;
        }
        return status == Status.INVALID && "tag".equals(document.get("field"));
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

    private boolean isFromOlderNode() {
        if (status != Status.INVALID) {
            return false;
        }
        Object field = fields.get("field");
        return code == 404 || code == 405 || "call".equals(field) || "one_purchase".equals(field)
            || "a call must be a JSON object".equals(fields.get("detail"));
    }

    private Reply asNeedsUpgrade(String detail) {
        return withAnswer(Map.of("status", "needs_upgrade", "detail", detail));
    }
}
