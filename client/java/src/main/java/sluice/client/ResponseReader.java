package sluice.client;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Locale;

/** Reads the responses of HTTP/1.1 from one connection. */
final class ResponseReader {
    /** The leader is "self", the id of another node, or empty. */
    record Response(int code, byte[] body, boolean keepsAlive, String leader) {
        String text() {
            return new String(body, StandardCharsets.UTF_8);
        }
    }

    /** Far more than a batch of events. */
    private static final int BYTES_MAX = 16 << 20;
    private static final String NOT_HTTP = "the response is not HTTP: check port and scheme";

    private final InputStream input;
    /** It also limits the length of a line. */
    private final byte[] buffer = new byte[32 << 10];
    private int start;
    private int end;
    private int received;

    ResponseReader(InputStream input) {
        this.input = input;
    }

    Response read() throws IOException {
        received = 0;
        if (fill() && buffer[start] != 'H') {
            throw new IOException(NOT_HTTP);
        }
        Response response;
        // An interim response, such as 103 Early Hints, comes before the final one.
        do {
            response = readOne();
        } while (response.code() < 200);
        return response;
    }

    private Response readOne() throws IOException {
        String first = line();
        if (!first.startsWith("HTTP/1.") || first.length() < 12) {
            throw new IOException(NOT_HTTP);
        }
        int length = -1;
        String leader = "";
        boolean isChunked = false;
        boolean closes = !first.startsWith("HTTP/1.1");
        for (String header = line(); !header.isEmpty(); header = line()) {
            String lower = header.toLowerCase(Locale.ROOT);
            if (lower.startsWith("content-length:")) {
                length = number(lower.substring("content-length:".length()), 10);
            } else if (lower.startsWith("sluice-leader:")) {
                leader = lower.substring("sluice-leader:".length()).strip();
            }
            isChunked |= lower.startsWith("transfer-encoding:") && lower.endsWith("chunked");
            closes |= lower.startsWith("connection:") && lower.contains("close");
        }
        int code = number(first.substring(9, 12), 10);
        if (code < 200 || code == 204 || code == 304) {
            return new Response(code, new byte[0], !closes && start == end, leader);
        }
        var body = new ByteArrayOutputStream(Math.max(0, Math.min(length, buffer.length)));
        if (isChunked) {
            copyChunks(body);
        } else if (length >= 0) {
            copy(length, body);
        } else {
            closes = true;
            while (start < end || fill()) {
                copy(end - start, body);
            }
        }
        return new Response(code, body.toByteArray(), !closes && start == end, leader);
    }

    private void copyChunks(ByteArrayOutputStream body) throws IOException {
        for (int size; (size = number(line().split(";", 2)[0], 16)) > 0; line()) {
            copy(size, body);
        }
        String trailer;
        do {
            trailer = line();
        } while (!trailer.isEmpty());
    }

    private void copy(int count, ByteArrayOutputStream body) throws IOException {
        for (int left = count; left > 0; ) {
            if (start == end) {
                fillOrFail();
            }
            int taken = Math.min(left, end - start);
            body.write(buffer, start, taken);
            start += taken;
            left -= taken;
        }
    }

    private String line() throws IOException {
        for (int length = 0; ; length++) {
            while (start + length + 1 >= end) {
                fillOrFail();
            }
            if (buffer[start + length] == '\r' && buffer[start + length + 1] == '\n') {
                var line = new String(buffer, start, length, StandardCharsets.ISO_8859_1);
                start += length + 2;
                return line;
            }
        }
    }

    private void fillOrFail() throws IOException {
        if (!fill()) {
            throw new EOFException("the connection was closed before the end of the response");
        }
    }

    /** Returns false at the end of the connection. */
    private boolean fill() throws IOException {
        System.arraycopy(buffer, start, buffer, 0, end - start);
        end -= start;
        start = 0;
        if (end == buffer.length || received > BYTES_MAX) {
            throw new IOException("the response is too long");
        }
        int count = Math.max(input.read(buffer, end, buffer.length - end), 0);
        end += count;
        received += count;
        return count > 0;
    }

    private static int number(String digits, int radix) throws IOException {
        try {
            int number = Integer.parseInt(digits.strip(), radix);
            if (number >= 0) {
                return number;
            }
        } catch (NumberFormatException malformed) {
            throw new IOException(NOT_HTTP, malformed);
        }
        throw new IOException(NOT_HTTP);
    }
}
