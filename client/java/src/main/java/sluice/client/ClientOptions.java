package sluice.client;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The settings of a {@link Client}. */
public final class ClientOptions {
    String token = "";
    SSLContext tls;
    long timeoutMs = 5000;
    long attemptTimeoutMs = 2500;
    long resolveTimeoutMs = 5000;
    int callsMax = 100_000;
    final List<CallObserver> observers = new ArrayList<>();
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
        try (var input = Files.newInputStream(file)) {
            var store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            for (var certificate : CertificateFactory.getInstance("X.509").generateCertificates(input)) {
                store.setCertificateEntry("authority " + store.size(), certificate);
            }
            if (store.size() == 0) {
                throw new IllegalArgumentException(file + " contains no certificate");
            }
            var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            trust.init(store);
            tls = SSLContext.getInstance("TLS");
            tls.init(null, trust.getTrustManagers(), null);
            return this;
        } catch (IOException | GeneralSecurityException error) {
            throw new IllegalArgumentException("cannot read certificates from " + file + ": " + error, error);
        }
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

    /** The further time for finding out what an unanswered call has done. Default: 5 s. */
    public ClientOptions resolveTimeout(Duration time) {
        resolveTimeoutMs = toMs("resolveTimeout", time);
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
