package sluice.client;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;

/** Adds what the HTTP client of the JDK lacks. */
final class Bodies {
    /** Far more than a batch of events. */
    private static final int BYTES_MAX = 16 << 20;

    private Bodies() {}

    /** Knows whether a request was sent. A node does nothing before it has the body. */
    static final class Outgoing implements HttpRequest.BodyPublisher {
        private final HttpRequest.BodyPublisher content;
        private boolean wasSent;
        private boolean isWithdrawn;

        Outgoing(String text) {
            content = HttpRequest.BodyPublishers.ofString(text);
        }

        /** Returns true if the body was not sent, and now never will be. */
        synchronized boolean withdraw() {
            isWithdrawn = true;
            return !wasSent;
        }

        @Override
        public long contentLength() {
            return content.contentLength();
        }

        @Override
        public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
            // Too few bytes fail the exchange.
            (take() ? content : HttpRequest.BodyPublishers.noBody()).subscribe(subscriber);
        }

        /** Succeeds only once, because a system property can make the JDK retry silently. */
        private synchronized boolean take() {
            boolean isFree = !wasSent && !isWithdrawn;
            wasSent = true;
            return isFree;
        }
    }

    /** Limits the time and the size of a response. The timeout of the JDK ends with the headers. */
    static final class Incoming implements HttpResponse.BodySubscriber<String> {
        private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        private final CompletableFuture<String> text = new CompletableFuture<>();

        Incoming(long timeoutMs) {
            text.orTimeout(timeoutMs, TimeUnit.MILLISECONDS);
        }

        @Override
        public CompletionStage<String> getBody() {
            return text;
        }

        @Override
        public void onSubscribe(Flow.Subscription subscription) {
            text.exceptionally(error -> {
                subscription.cancel();
                return null;
            });
            subscription.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(List<ByteBuffer> buffers) {
            for (var buffer : buffers) {
                var part = new byte[buffer.remaining()];
                buffer.get(part);
                bytes.writeBytes(part);
            }
            if (bytes.size() > BYTES_MAX) {
                onError(new IOException("the response is too long"));
            }
        }

        @Override
        public void onError(Throwable error) {
            text.completeExceptionally(error);
        }

        @Override
        public void onComplete() {
            text.complete(bytes.toString(StandardCharsets.UTF_8));
        }
    }
}
