package sluice.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.GeneralSecurityException;
import java.util.HexFormat;
import java.util.regex.Pattern;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Hashes cards and addresses into buyer keys, by which a drop can limit units. */
public final class BuyerKeys {
    private static final int SECRET_BYTES_MIN = 16;
    private static final Pattern KIND = Pattern.compile("[a-z0-9_]{1,8}");

    private BuyerKeys() {}

    /**
     * Hashes a value with the shop's secret, which Sluice never gets. Pass the result in {@code keys}
     * of a hold or a settle. Bans and lookups take it in the place of a user.
     *
     * @param secret at least 16 bytes of UTF-8
     * @param kind what the value is, such as {@code card}
     * @param value the fingerprint from your payment provider, or an address that you have
     *     normalised. It is never a card number
     * @return the key
     */
    public static String of(String secret, String kind, String value) {
        byte[] key = secret.getBytes(UTF_8);
        if (key.length < SECRET_BYTES_MIN) {
            throw new IllegalArgumentException("the secret for keys needs at least 16 bytes");
        }
        if (!KIND.matcher(kind).matches() || kind.equals("user")) {
            throw new IllegalArgumentException(
                    "the kind of a key has 1 to 8 small letters, digits or '_', and is not 'user'");
        }
        // All buyers without a value would share the key of "null".
        if (value == null || value.isEmpty()) {
            throw new IllegalArgumentException("the value of a key must be a text that is not empty");
        }
        return kind + ":" + hex(key, "secret", 4) + "-" + hex(key, kind + ":" + value, 8);
    }

    private static String hex(byte[] key, String message, int bytes) {
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(key, "HmacSHA256"));
            return HexFormat.of().formatHex(mac.doFinal(message.getBytes(UTF_8)), 0, bytes);
        } catch (GeneralSecurityException error) {
            throw new IllegalStateException("each Java platform has HmacSHA256", error);
        }
    }
}
