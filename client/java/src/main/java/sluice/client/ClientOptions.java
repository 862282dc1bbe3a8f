package sluice.client;

import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;

/** The settings of a {@link Client}. */
public final class ClientOptions {
    String token = "";
    TrustManager[] authorities;
    Path certFile;
    Path keyFile;
    SSLContext sslContext;
    final Map<String, String> headers = new LinkedHashMap<>();
    long timeoutMs = 5000;
    long attemptTimeoutMs = 2500;
    int callsMax = 100_000;
    final CopyOnWriteArrayList<CallObserver> observers = new CopyOnWriteArrayList<>();
    Supplier<String> trace = Tracing.OF_CURRENT_SPAN;

    ClientOptions() {}

    /** The token of an account, or null for none. */
    public ClientOptions token(String secret) {
        token = secret == null ? "" : secret.strip();
        if (!token.matches("[!-~]*")) {
            throw new IllegalArgumentException("the token has an invalid character");
        }
        return this;
    }

    /** A PEM file with the only certificate authorities to trust. */
    public ClientOptions caFile(Path file) {
        authorities = Tls.readAuthorities(file);
        return this;
    }

    /** A PEM file with the certificate of this client and its chain, or null for none. */
    public ClientOptions certFile(Path file) {
        certFile = file;
        return this;
    }

    /** A PEM file with the key of this certificate, or null if it is in {@link #certFile(Path)}. */
    public ClientOptions keyFile(Path file) {
        keyFile = file;
        return this;
    }

    /** Replaces the three PEM files, for example with a key store. The client still checks host names. */
    public ClientOptions sslContext(SSLContext context) {
        sslContext = context;
        return this;
    }

    /** Adds headers to each request, such as the key of a gateway. */
    public ClientOptions headers(Map<String, String> values) {
        headers.putAll(values);
        return this;
    }

    /** How long a call is retried. Default: 5 s. */
    public ClientOptions timeout(Duration time) {
        timeoutMs = toMs("timeout", time);
        return this;
    }

    /** How long one node may take. Default: 2.5 s. */
    public ClientOptions attemptTimeout(Duration time) {
        attemptTimeoutMs = toMs("attemptTimeout", time);
        return this;
    }

    /** How many calls of one kind may wait. Further ones are unavailable. Default: 100,000. */
    public ClientOptions callsMax(int count) {
        if (count < 1) {
            throw new IllegalArgumentException("callsMax must be at least 1");
        }
        callsMax = count;
        return this;
    }

    /** Gives the {@code traceparent} of a call, or null. Default: the current span of OpenTelemetry. */
    public ClientOptions trace(Supplier<String> traceparent) {
        trace = Objects.requireNonNull(traceparent);
        return this;
    }

    /** Adds an observer of all calls. It does not see those of {@link Client#consume}. */
    public ClientOptions observer(CallObserver observer) {
        observers.add(Objects.requireNonNull(observer));
        return this;
    }

    static long toMs(String name, Duration time) {
        if (time.compareTo(Duration.ofDays(1)) > 0 || time.toMillis() < 1) {
            throw new IllegalArgumentException(name + " must be between a millisecond and a day");
        }
        return time.toMillis();
    }
}
