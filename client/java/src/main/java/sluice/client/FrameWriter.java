package sluice.client;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Writes the calls of a shop as one frame. docs/reference/shop-frame.md has the format. */
final class FrameWriter {
    /** The first byte of a call. */
    private static final int HOLD = 1;
    private static final int PAYING = 2;
    private static final int SETTLE = 3;
    private static final int USUAL_CALL_BYTES = 96;

    private final Map<String, Integer> products = new HashMap<>();
    private byte[] bytes;
    private int at;

    private FrameWriter(int calls) {
        bytes = new byte[USUAL_CALL_BYTES * calls];
    }

    static byte[] write(List<Attempt> attempts) {
        var writer = new FrameWriter(attempts.size());
        for (var attempt : attempts) {
            writer.call(attempt.request);
        }
        return Arrays.copyOf(writer.bytes, writer.at);
    }

    private void call(Request request) {
        var call = request.shopCall();
        number(call.isHold() ? HOLD : call.party() == null ? PAYING : SETTLE);
        text(call.subject());
        if (call.party() != null) {
            text(call.party());
        }
        if (call.isHold()) {
            number(call.items().size());
            call.items().forEach(this::item);
        }
        boolean isPlain = call.options().isEmpty() && request.trace().isEmpty() && request.tag() == null;
        List<String> options = isPlain ? List.of() : optionsOf(request);
        number(options.size() / 2);
        options.forEach(this::text);
    }

    private void item(Item item) {
        Integer known = products.get(item.product());
        number(known == null ? products.size() : known);
        if (known == null) {
            products.put(item.product(), products.size());
            text(item.product());
        }
        text(String.valueOf(item.quantity()));
    }

    /** Each name, and then its value. */
    private static List<String> optionsOf(Request request) {
        var texts = new ArrayList<String>();
        request.shopCall().options().forEach((name, value) -> {
            for (Object element : value instanceof List<?> list ? list : List.of(value)) {
                texts.addAll(List.of(name, element.toString()));
            }
        });
        if (!request.trace().isEmpty()) {
            texts.addAll(List.of("traceparent", request.trace()));
        }
        if (request.tag() != null) {
            texts.addAll(List.of("tag", request.tag()));
        }
        return texts;
    }

    private void text(String text) {
        byte[] encoded = text.getBytes(StandardCharsets.UTF_8);
        number(encoded.length);
        makeRoom(encoded.length);
        System.arraycopy(encoded, 0, bytes, at, encoded.length);
        at += encoded.length;
    }

    private void number(int value) {
        makeRoom(Integer.BYTES + 1);
        int rest = value;
        for (; rest >= 0x80; rest >>>= 7) {
            bytes[at++] = (byte) (rest | 0x80);
        }
        bytes[at++] = (byte) rest;
    }

    private void makeRoom(int more) {
        if (at + more > bytes.length) {
            bytes = Arrays.copyOf(bytes, 2 * (at + more));
        }
    }
}
