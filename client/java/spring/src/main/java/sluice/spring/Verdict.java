package sluice.spring;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.SluiceException;
import sluice.client.Status;

/**
 * Decides once between keeping and undoing, for all processes of a shop. The side that asks first wins.
 *
 * <p>Sluice stores the verdict as a tombstone, which needs only the role {@code buy} and has no event. An id
 * can be written as a text or as the number of this text, and a tombstone remembers which form has made it:
 * see "Texts" in docs/internals/protocol.md. The text means "keep", and the number means "undo". The mere
 * presence of a tombstone could not carry a verdict: after the retention time, Sluice answers
 * {@code maybe_forgotten} both with and without one.
 *
 * @param subject must be the same in all releases, because they run side by side during a deployment
 */
record Verdict(Client client, String subject) {
    boolean tryKeep() {
        return resolve(text()) != Status.ID_CONFLICT;
    }

    boolean tryUndo() {
        resolve(numberOf(text()));
        return resolve(text()) == Status.ID_CONFLICT;
    }

    /** The subject itself may be too long for an id. */
    private String text() {
        return "spring/" + numberOf(subject);
    }

    private Status resolve(String id) {
        Answer answer = Settlement.answerOf(() -> client.resolve(id));
        return switch (answer.status()) {
            case TOMBSTONE, MAYBE_FORGOTTEN, ID_CONFLICT -> answer.status();
            default -> throw new SluiceException.Rejected(answer);
        };
    }

    /** The start of the text's SHA-256, as a UUID of version 8. */
    private static String numberOf(String text) {
        try {
            byte[] hash = MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
            hash[6] = (byte) (hash[6] & 0x0f | 0x80);
            hash[8] = (byte) (hash[8] & 0x3f | 0x80);
            return HexFormat.of().formatHex(hash, 0, 16);
        } catch (NoSuchAlgorithmException error) {
            throw new AssertionError("every JVM has SHA-256", error);
        }
    }
}
