package sluice.client;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Base64;
import java.util.HexFormat;
import java.util.UUID;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;

/** Makes UUIDs of version 7, in the form that events have. */
final class Ids {
    private static final HexFormat HEX = HexFormat.of();
    private static final Pattern TICKET = Pattern.compile("[\\w-]{150}(==)?");

    private volatile LongSupplier timeMs = System::currentTimeMillis;

    String next() {
        var random = UUID.randomUUID();
        long high = timeMs.getAsLong() << 16 | 0x7000 | random.getMostSignificantBits() & 0xfff;
        return HEX.toHexDigits(high) + HEX.toHexDigits(random.getLeastSignificantBits());
    }

    void correct(long serverTimeMs) {
        long originMs = serverTimeMs - Clock.nowMs();
        timeMs = () -> originMs + Clock.nowMs();
    }

    /** Returns the id in a single-use ticket, or else "". docs/internals/frames.md has the layout. */
    static String ofTicket(Object ticket) {
        if (!(ticket instanceof String text) || !TICKET.matcher(text).matches()) {
            return "";
        }
        var bytes = ByteBuffer.wrap(Base64.getUrlDecoder().decode(text)).order(ByteOrder.LITTLE_ENDIAN);
        long low = bytes.getLong(64);
        long high = bytes.getLong(72);
        return bytes.get(0) != 1 || (high | low) == 0 ? "" : HEX.toHexDigits(high) + HEX.toHexDigits(low);
    }
}
