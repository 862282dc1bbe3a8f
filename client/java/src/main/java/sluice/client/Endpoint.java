package sluice.client;

import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;

/** The HTTP port of one node: its connections, the bytes that carry calls to it, and their results. */
final class Endpoint {
    private static final String SHOP_FRAME = "application/vnd.sluice.shop";
    /** For this time after a proxy has refused a batch, each call gets its own request. */
    private static final long SINGLES_MS = 60_000;
    /** How long a connect may take, if another address is left. */
    private static final long CONNECT_MS = 500;

    final String url;
    final Addresses addresses = new Addresses();
    private final URI uri;
    private final SSLContext tls;
    private final String head;
    private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();
    private volatile long batchesFrom = Long.MIN_VALUE;
    private volatile boolean isClosed;

    Endpoint(String address, SSLContext tls, ClientOptions options) {
        url = address.strip().replaceFirst("(/v1)?/?$", "");
        uri = url.matches("https?://[^@?#]+") ? URI.create(url) : null;
        // The message omits the address, which may contain a secret.
        if (uri == null || uri.getHost() == null || uri.getPort() > 65_535) {
            throw new IllegalArgumentException("each node needs the URL of its HTTP port, such as "
                + "http://127.0.0.1:7380, and Java allows no _ in a host name");
        }
        this.tls = tls;
        head = " HTTP/1.1\r\n" + Headers.lines(uri.getRawAuthority(), options);
    }

    boolean takesBatches() {
        return batchesFrom == Long.MIN_VALUE || batchesFrom <= Clock.nowMs();
    }

    /** Returns null if there is none. */
    Connection idleConnection(long deadline) {
        for (Connection connection; (connection = idle.pollLast()) != null; connection.close()) {
            if (!addresses.avoids(connection.address) && connection.resume(deadline)) {
                return connection;
            }
        }
        return null;
    }

    Connection open(long deadline) throws IOException {
        int port = uri.getPort() >= 0 ? uri.getPort() : tls == null ? 80 : 443;
        String host = uri.getHost().replaceAll("^\\[|]$", "");
        var untried = new ArrayList<>(addresses.order(List.of(InetAddress.getAllByName(host))));
        var timedOut = new IOException("no connection in time");
        IOException failure = timedOut;
        for (long leftMs; !untried.isEmpty() && (leftMs = deadline - Clock.nowMs()) > 0; ) {
            long connectMs = untried.size() == 1 ? 0 : Math.min(CONNECT_MS, leftMs / untried.size());
            var connection = new Connection(untried.remove(0), deadline);
            try {
                connection.open(host, port, tls, (int) connectMs);
                return connection;
            } catch (IOException error) {
                connection.close();
                addresses.noteFailure(connection.address);
                // A wrong certificate says more than a later address that is dead.
                if (!(failure instanceof SSLException)) {
                    failure = connection.hasExpired() ? timedOut : error;
                }
            }
        }
        throw failure;
    }

    void giveBack(Connection connection) {
        connection.rest();
        idle.addLast(connection);
        if (isClosed) {
            close();
        }
    }

    /** Closes each connection as soon as it is idle. */
    void close() {
        isClosed = true;
        for (Connection connection; (connection = idle.pollLast()) != null; ) {
            connection.close();
        }
    }

    /** With the lane of a batch, a load balancer can spare settles from its rate limit. */
    byte[] encode(List<Attempt> attempts) {
        var request = attempts.get(0).request;
        if (request.shopCall() != null) {
            String lane = request.shopCall().isHold() ? "take\r\n" + GivenUp.headers(attempts) : "settle\r\n";
            return encode(
                    "POST", "/v1/batch", "Sluice-Lane: " + lane, SHOP_FRAME, FrameWriter.write(attempts));
        }
        if (attempts.size() > 1) {
            String lane = "Sluice-Lane: " + request.route().kind().name().toLowerCase(Locale.ROOT) + "\r\n";
            var calls = attempts.stream().map(attempt -> attempt.request.asCall());
            return encode("POST", "/v1/batch", lane, calls.collect(joining(",", "{\"calls\":[", "]}")));
        }
        return encodeAlone(request);
    }

    private byte[] encodeAlone(Request request) {
        String method = request.route().method();
        String key = request.route().takesId() ? "Idempotency-Key: " + request.idempotencyKey() + "\r\n" : "";
        String headers = request.trace().isEmpty() ? key : key + "traceparent: " + request.trace() + "\r\n";
        String body = request.body().isEmpty() ? "{}" : "{" + request.body().substring(1) + "}";
        boolean hasBody = !method.equals("GET") && !method.equals("DELETE");
        return encode(method, request.target(), headers, hasBody ? body : "");
    }

    /** Returns one result for each attempt. */
    List<Result> decode(ResponseReader.Response response, List<Attempt> attempts) {
        int code = response.code();
        boolean isFrame = attempts.get(0).request.shopCall() != null;
        if (isFrame && code == 200) {
            return FrameReader.read(response, attempts);
        }
        var document = parse(response.text());
        if (attempts.size() == 1) {
            return List.of(Reply.of(response, code, document, attempts.get(0).request));
        }
        var results = new ArrayList<Result>(attempts.size());
        if (code == 200) {
            var answers = document.get("answers") instanceof List<?> list ? list : List.of();
            boolean isComplete = answers.size() == attempts.size();
            for (var attempt : attempts) {
                Object answer = isComplete ? answers.get(results.size()) : null;
                results.add(Reply.ofAnswer(response, Json.asObject(answer), attempt.request));
            }
            return results;
        }
        Object problem = document.get("status") instanceof BigDecimal ? document.get("code") : null;
        boolean refusesCalls = "unauthenticated".equals(problem) || "forbidden".equals(problem);
        if (isFrame || code < 400 || code == 429 || code >= 500 || refusesCalls) {
            for (var attempt : attempts) {
                results.add(Reply.of(response, code, new LinkedHashMap<>(document), attempt.request));
            }
            return results;
        }
        batchesFrom = Clock.nowMs() + SINGLES_MS;
        var failure = Failure.ofNode("a proxy has answered a batch with HTTP " + code, true);
        return Collections.nCopies(attempts.size(), failure);
    }

    private byte[] encode(String method, String path, String headers, String body) {
        return encode(method, path, headers, "application/json", body.getBytes(StandardCharsets.UTF_8));
    }

    private byte[] encode(String method, String path, String headers, String type, byte[] content) {
        String framing = content.length == 0 ? ""
            : "Content-Type: " + type + "\r\nContent-Length: " + content.length + "\r\n";
        byte[] start = (method + " " + uri.getRawPath() + path + head + headers + framing + "\r\n")
            .getBytes(StandardCharsets.UTF_8);
        byte[] whole = new byte[start.length + content.length];
        System.arraycopy(start, 0, whole, 0, start.length);
        System.arraycopy(content, 0, whole, start.length, content.length);
        return whole;
    }

    private static Map<String, Object> parse(String body) {
        try {
            return Json.read(body);
        } catch (IllegalArgumentException notJson) {
            return Map.of();
        }
    }
}
