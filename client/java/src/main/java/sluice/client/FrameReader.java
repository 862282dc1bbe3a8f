package sluice.client;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import sluice.client.ResponseReader.Response;

/** Reads the answers to a frame. docs/reference/shop-frame.md has the format. */
final class FrameReader {
    /** The first number of an answer. Any higher one names a document among the shared texts. */
    private static final int HELD = 0;
    private static final int SOLD = 1;
    private static final int FIRST_DOCUMENT = 2;

    private final Response response;
    private final byte[] bytes;
    private final List<String> shared = new ArrayList<>();
    /** What each of these means, if it is a document that an answer has had. */
    private final List<Result> documents = new ArrayList<>();
    private int at;

    private FrameReader(Response response) {
        this.response = response;
        bytes = response.body();
    }

    /** All attempts fail unless the body is exactly one answer for each. */
    static List<Result> read(Response response, List<Attempt> attempts) {
        var reader = new FrameReader(response);
        var results = new ArrayList<Result>(attempts.size());
        try {
            for (var attempt : attempts) {
                results.add(reader.answer(attempt.request));
            }
        } catch (IllegalArgumentException | IndexOutOfBoundsException noFrame) {
            results.clear();
        }
        boolean isWhole = !results.isEmpty() && reader.at == reader.bytes.length;
        return isWhole ? results : Collections.nCopies(attempts.size(), Proxies.failureOf(response));
    }

    private Result answer(Request request) {
        var call = request.shopCall();
        int kind = (int) number();
        if (kind == HELD && call.isHold()) {
            return held(call);
        }
        if (kind == SOLD && call.route() == ShopCall.SETTLE) {
            return sold();
        }
        int index = kind - FIRST_DOCUMENT;
        String json = sharedText(index);
        if (documents.get(index) == null) {
            documents.set(index, Reply.ofAnswer(response, Json.read(json), request));
        }
        boolean hasOneItem = call.isHold() && call.items().size() == 1;
        return documents.get(index) instanceof Reply reply && hasOneItem
            ? reply.about(call.items().getFirst().product()) : documents.get(index);
    }

    private Reply held(ShopCall call) {
        String reference = text();
        var document = success("reserved", call.subject() + "#" + number());
        document.put("reference", reference);
        document.put("deadline_ms", number());
        long turnEndsMs = number();
        if (turnEndsMs != 0) {
            document.put("turn_ends_ms", turnEndsMs);
        }
        var items = new ArrayList<Map<String, ?>>(call.items().size());
        for (var item : call.items()) {
            String drop = sharedText((int) number());
            long slotMs = number();
            items.add(drop.isEmpty() ? Map.of("product", item.product(), "quantity", item.quantity())
                : Map.of("product", item.product(), "quantity", item.quantity(),
                        "drop", drop, "slot_ms", slotMs));
        }
        document.put("items", items);
        return new Reply(200, Status.RESERVED, document, document, false, null);
    }

    private Reply sold() {
        var document = success("sold", text());
        document.put("repeated", number() == 1);
        document.put("message", sharedText((int) number()));
        return new Reply(200, Status.SOLD, document, document, false, null);
    }

    /** An observer reads it as an {@link Answer}. */
    private static Map<String, Object> success(String status, String order) {
        var document = new HashMap<String, Object>();
        document.put("status", status);
        document.put("ok", true);
        document.put("id", "");
        document.put("order", order);
        return document;
    }

    private String sharedText(int index) {
        if (index == shared.size()) {
            shared.add(text());
            documents.add(null);
        }
        return shared.get(index);
    }

    private String text() {
        int length = (int) number();
        at += length;
        return new String(bytes, at - length, length, StandardCharsets.UTF_8);
    }

    private long number() {
        long value = 0;
        for (int shift = 0; ; shift += 7) {
            byte next = bytes[at++];
            value |= (next & 0x7fL) << shift;
            if (next >= 0) {
                return value;
            }
        }
    }
}
