// Reserves one unit over the HTTP port, and confirms it. It needs only JDK 17:
//
//     java Reserve.java http://127.0.0.1:7380 PRODUCT USER
//
// If the server has accounts, set the environment variable SLUICE_TOKEN. See docs/reference/http.md.

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.UUID;

public class Reserve {
    private static final int ATTEMPTS_MAX = 10;
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final HttpClient HTTP = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .connectTimeout(Duration.ofSeconds(2))
            .build();

    public static void main(String[] args) throws IOException, InterruptedException {
        if (args.length != 3) {
            System.err.println("usage: java Reserve.java URL PRODUCT USER");
            System.exit(2);
        }
        // A shop stores the id with the order before it sends the first request.
        UUID id = newUuidV7();
        // Numbers of 64 bits are strings.
        String order = "{\"product\":\"%s\",\"user\":\"%s\",\"quantity\":1}"
                .formatted(Long.parseLong(args[1]), Long.parseLong(args[2]));

        HttpResponse<String> response = send(post(args[0] + "/v1/reservations", order)
                .header("Idempotency-Key", id.toString()));
        System.out.println("reserve: " + response.body());
        if (response.statusCode() != 200) {
            // The body is a problem document. Its field "code" says why, for example "sold_out".
            System.exit(1);
        }

        // The user pays here.

        response = send(post(args[0] + "/v1/reservations/" + id + "/confirm", "{}"));
        System.out.println("confirm: " + response.body());
        System.exit(response.statusCode() == 200 ? 0 : 1);
    }

    /** Sends the same request until it has a final response. It takes effect at most once. */
    private static HttpResponse<String> send(HttpRequest.Builder builder)
            throws IOException, InterruptedException {
        HttpRequest request = builder.build();
        for (int attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
            long pauseMs = 100L * attempt;
            try {
                HttpResponse<String> response =
                        HTTP.send(request, HttpResponse.BodyHandlers.ofString());
                if (response.statusCode() != 429 && response.statusCode() < 500) {
                    return response;
                }
                pauseMs = 1000 * response.headers().firstValueAsLong("Retry-After").orElse(1);
            } catch (IOException error) {
                System.out.println("no response, so the request is sent again: " + error);
            }
            Thread.sleep(pauseMs);
        }
        throw new IOException("the outcome is unknown: resolve the id later");
    }

    private static HttpRequest.Builder post(String url, String json) {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(url))
                .timeout(Duration.ofSeconds(5))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(json));
        String token = System.getenv("SLUICE_TOKEN");
        return token == null ? request : request.header("Authorization", "Bearer " + token);
    }

    /** Returns a UUID of version 7: the time in milliseconds, followed by random bits. */
    private static UUID newUuidV7() {
        long high = System.currentTimeMillis() << 16 | 0x7000 | RANDOM.nextInt(0x1000);
        long low = 1L << 63 | RANDOM.nextLong() >>> 2;
        return new UUID(high, low);
    }
}
