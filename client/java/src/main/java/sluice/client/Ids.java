package sluice.client;

import java.util.HexFormat;
import java.util.UUID;
import java.util.function.LongSupplier;

/** Makes UUIDs of version 7, in the form that events have. */
final class Ids {
    private static final HexFormat HEX = HexFormat.of();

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
}
