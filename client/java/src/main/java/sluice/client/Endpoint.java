package sluice.client;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;

/** The HTTP port of one node. */
final class Endpoint {
    /**
     * The end of one attempt.
     *
     * @param answer is null if the attempt has failed
     * @param mustWait whether the answer only asks to send the request again later
     * @param wasSent is false only if the node cannot have received the request
     */
    record Attempt(Answer answer, boolean mustWait, String cause, boolean wasSent, long retryAfterMs) {}

    private final HttpClient http;
    private final String url;
    private final String token;

    Endpoint(HttpClient http, String address, String token) {
        this.http = http;
        this.token = token;
        url = address.strip().replaceFirst("(/v1)?/?$", "");
        var uri = url.matches("https?://[^@?#]+") ? URI.create(url) : null;
        // The message omits the address, which may contain a secret.
        if (uri == null || uri.getHost() == null || uri.getPort() > 65_535) {
            throw new IllegalArgumentException("each node needs the URL of its HTTP port, such as "
                + "http://127.0.0.1:7380, and Java allows no _ in a host name");
        }
    }

    Attempt send(Request request, long timeoutMs) {
        long deadline = Clock.nowMs() + timeoutMs;
        var body = new Bodies.Outgoing(request.body());
        var message = HttpRequest.newBuilder(URI.create(url + request.path()))
            .method(request.route().method(), body)
            .timeout(Duration.ofMillis(Math.max(timeoutMs, 1)))
            .header("Content-Type", "application/json");
        if (!token.isEmpty()) {
            message.header("Authorization", "Bearer " + token);
        }
        if (request.route().takesId()) {
            message.header("Idempotency-Key", request.idempotencyKey());
        }
        try {
            var response = http.send(message.build(), head -> new Bodies.Incoming(deadline - Clock.nowMs()));
            return decode(response.statusCode(), response.body(), request.id());
        } catch (IOException | IllegalArgumentException | InterruptedException error) {
            if (error instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            return new Attempt(null, false, url + ": " + error, !body.withdraw(), 0);
        }
    }

    private Attempt decode(int code, String body, String id) throws IOException {
        Map<String, Object> fields = body.stripLeading().startsWith("{") ? Json.read(body) : Map.of();
        if (!(fields.get(code == 200 ? "status" : "code") instanceof String status)) {
            throw new IOException("HTTP " + code + " without an answer of Sluice");
        }
        fields.put("status", status);
        fields.put("ok", code == 200 && !status.equals("queueing"));
        fields.put("id", id.isEmpty() ? fields.getOrDefault("id", "") : id);
        var answer = new Answer(fields);
        String cause = url + ": " + Objects.requireNonNullElse(answer.detail(), status);
        long retryAfterMs = Objects.requireNonNullElse(answer.retryAfterMs(), 0L);
        return new Attempt(code < 500 ? answer : null, code == 429, cause, true, retryAfterMs);
    }
}
