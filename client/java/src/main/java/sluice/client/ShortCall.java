package sluice.client;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A hold or a settle of a shop, which is an array in a batch. docs/reference/http.md has its form.
 *
 * @param first the cart or the reference
 * @param second the user or the payment
 * @param items those with units, or null for a settle
 * @param givenUp null for a settle
 */
record ShortCall(String first, String second, List<Item> items, Fields options, GivenUp givenUp) {
    /** The tag of a cart that has had no request. An array has it unless it names another one. */
    static final String NEW_CART = "0";

    static ShortCall hold(String cart, String user, List<Item> wanted, Fields options) {
        if (Fields.checked("cart", cart).isEmpty()) {
            throw new IllegalArgumentException("cart is empty");
        }
        var items = new ArrayList<Item>(wanted.size());
        for (var item : wanted) {
            Fields.checked("product", item.product());
            if (item.quantity() != 0) {
                items.add(item);
            }
        }
        return new ShortCall(cart, Fields.checked("user", user), items, options, new GivenUp());
    }

    static ShortCall settle(String reference, String payment, Fields options) {
        return new ShortCall(
            Fields.checked("reference", reference), Fields.checked("payment", payment), null, options, null);
    }

    boolean isHold() {
        return items != null;
    }

    /** Whether it is a hold without a revision. */
    boolean needsTag() {
        return isHold() && !options.values.containsKey("revision");
    }

    String asCall(String trace, String tag) {
        var call = new StringBuilder(128).append(isHold() ? "[\"hold\"," : "[\"settle\",");
        Json.quote(call, first);
        Json.quote(call.append(','), second);
        if (isHold()) {
            int itemsAt = call.append(',').length();
            for (var item : items) {
                Json.quote(call.append(','), item.product());
                call.append(',').append(item.quantity());
            }
            Json.enclose(call, itemsAt, '[', ']');
        }
        boolean namesTag = tag != null && !tag.equals(NEW_CART);
        if (!options.values.isEmpty() || !trace.isEmpty() || namesTag) {
            int optionsAt = call.append(',').length();
            options.values.forEach((name, value) -> Json.writeMember(call, name, value));
            if (!trace.isEmpty()) {
                Json.writeMember(call, "traceparent", trace);
            }
            if (namesTag) {
                Json.writeMember(call, "tag", tag);
            }
            Json.enclose(call, optionsAt, '{', '}');
        }
        return call.append(']').toString();
    }

    /** What it sends on its own route. */
    Fields longForm(String tag) {
        var fields = new Fields();
        fields.values.putAll(options.values);
        if (!isHold()) {
            return fields.put("reference", first).put("payment", second);
        }
        List<?> deals = fields.values.remove("deals") instanceof List<?> list ? list : List.of();
        fields.put("cart", first).put("user", second);
        if (tag != null) {
            fields.put("tag", tag);
        }
        return fields.put("items", items, deals);
    }

    /** Reads an answer that is an array, or the index of an equal refusal. Null if it is neither. */
    Result resultOf(Object answer, List<Result> earlier) {
        if (answer instanceof BigDecimal number) {
            int index = number.intValue();
            var refusal = index >= 0 && index < earlier.size() ? earlier.get(index) : null;
            return refusal instanceof Reply reply && reply.code() == 200 ? null : refusal;
        }
        if (answer instanceof List<?> array && array.size() >= 4 && array.get(1) instanceof String) {
            return isHold() ? held(array) : sold(array);
        }
        return null;
    }

    private Reply held(List<?> answer) {
        if (!"held".equals(answer.get(0)) || answer.size() < 5
                || !(answer.get(4) instanceof List<?> deals) || deals.size() != items.size()) {
            return null;
        }
        var held = new ArrayList<Map<String, ?>>(items.size());
        for (var item : items) {
            held.add(deals.get(held.size()) instanceof List<?> deal
                ? Map.of("product", item.product(), "quantity", item.quantity(),
                    "drop", deal.get(0), "slot_ms", deal.get(1))
                : Map.of("product", item.product(), "quantity", item.quantity()));
        }
        var document = success("reserved", answer.get(2));
        document.put("reference", answer.get(1));
        document.put("deadline_ms", answer.get(3));
        document.put("items", held);
        if (answer.size() > 5) {
            document.put("turn_ends_ms", answer.get(5));
        }
        return new Reply(200, Status.RESERVED, document, document, false);
    }

    private static Reply sold(List<?> answer) {
        if (!"sold".equals(answer.get(0))) {
            return null;
        }
        var document = success("sold", answer.get(1));
        document.put("repeated", answer.get(2));
        document.put("message", answer.get(3));
        return new Reply(200, Status.SOLD, document, document, false);
    }

    /** An observer reads it as an {@link Answer}. */
    private static Map<String, Object> success(String status, Object order) {
        var document = new HashMap<String, Object>();
        document.put("status", status);
        document.put("ok", true);
        document.put("id", "");
        document.put("order", order);
        return document;
    }
}
