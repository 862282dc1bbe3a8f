import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Arrays;

/** What the programs for Java share: their settings, and their loop over the input. */
final class Lines {
    static final String TOKEN = System.getenv("SLUICE_TOKEN");
    static final boolean HAS_TLS = System.getenv("SLUICE_TRUST") != null;

    interface Call {
        String send(String command, String... arguments) throws Exception;
    }

    private Lines() {}

    /** Each library uses the trust store of the JVM by default. */
    static void trustAuthority() throws Exception {
        if (!HAS_TLS) {
            return;
        }
        Path authority = Path.of(System.getenv("SLUICE_TRUST"));
        var store = KeyStore.getInstance("JKS");
        store.load(null, null);
        Path file = authority.resolveSibling("trust.jks");
        try (var input = Files.newInputStream(authority); var output = Files.newOutputStream(file)) {
            var certificate = CertificateFactory.getInstance("X.509").generateCertificate(input);
            store.setCertificateEntry("authority", certificate);
            store.store(output, "unused".toCharArray());
        }
        System.setProperty("javax.net.ssl.trustStore", file.toString());
    }

    static void answer(Call call) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            try {
                System.out.println(call.send(words[0], Arrays.copyOfRange(words, 1, words.length)));
            } catch (Exception error) {
                System.out.println(error.toString().replace('\n', ' '));
            }
        }
        Runtime.getRuntime().halt(0);
    }
}
