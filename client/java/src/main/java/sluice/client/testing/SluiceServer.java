package sluice.client.testing;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Pattern;
import sluice.client.Client;
import sluice.shop.Shop;

/**
 * A real node for the tests of a shop, on free ports and with an empty ledger. With JUnit:
 *
 * <pre>{@code @AutoClose final SluiceServer sluice = SluiceServer.start();}</pre>
 */
public final class SluiceServer implements AutoCloseable {
    private static final List<String> SERVE = List.of(
        "serve", "--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0", "--redis-listen=127.0.0.1:0",
        "--ops-listen=127.0.0.1:0", "--json", "--log-filter=error", "--disk-free-min=0",
        "--clock-sync-wait=0s");

    private final Thread atExit = new Thread(this::stop);
    private final Path folder;
    private final Path binary;
    private Process process;
    private String url;
    private String nativeUrl;
    private Client client;

    private SluiceServer(Path binary) throws IOException {
        this.binary = binary;
        folder = Files.createTempDirectory("sluice-");
        Runtime.getRuntime().addShutdownHook(atExit);
    }

    /** Runs {@code sluice serve}. The program is {@code SLUICE_BINARY}, or else on the path. */
    public static SluiceServer start() {
        String binary = System.getenv().getOrDefault("SLUICE_BINARY", "");
        return start(Path.of(binary.isEmpty() ? "sluice" : binary));
    }

    /** Runs {@code serve} of this program. */
    public static SluiceServer start(Path binary) {
        SluiceServer server = null;
        try {
            server = new SluiceServer(binary);
            server.launch();
            return server;
        } catch (IOException error) {
            if (server != null) {
                server.close();
            }
            String message = binary + " serve has not started: install it, or set SLUICE_BINARY";
            throw new UncheckedIOException(message, error);
        }
    }

    /** The URL of the HTTP port. */
    public String url() {
        return url;
    }

    /** A client of this node. */
    public Client client() {
        return client;
    }

    /** A shop that uses this client. */
    public Shop shop() {
        return new Shop(client);
    }

    /**
     * Applies the file of a drop.
     *
     * @throws IllegalArgumentException with the message of {@code sluice apply}, if that refuses the file
     */
    public void apply(Path file) {
        run("apply", file.toAbsolutePath().toString());
    }

    /** Opens a drop now, whatever time its file has. */
    public void startDrop(String name) {
        run("drop", "start", name);
    }

    /** Ends the node, and deletes its data. */
    @Override
    public void close() {
        if (client != null) {
            client.close();
        }
        if (Runtime.getRuntime().removeShutdownHook(atExit)) {
            stop();
        }
    }

    private void launch() throws IOException {
        // Test runners use the standard streams of their JVM for themselves.
        var log = folder.resolve("log").toFile();
        process = command(SERVE, "--data=" + folder.resolve("data")).redirectError(log).start();
        String line = String.valueOf(process.inputReader(StandardCharsets.UTF_8).readLine());
        url = addressIn(line, "http");
        nativeUrl = addressIn(line, "url");
        client = new Client(url);
    }

    private void run(String... words) {
        var command = command(List.of(words), "--yes", "--deadline=60s", "--server=" + nativeUrl);
        try {
            var child = command.redirectErrorStream(true).start();
            String output = new String(child.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (child.onExit().join().exitValue() != 0) {
                throw new IllegalArgumentException("sluice " + String.join(" ", words) + ": " + output);
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private ProcessBuilder command(List<String> words, String... flags) {
        var command = new ArrayList<>(List.of(binary.toString()));
        command.addAll(words);
        command.addAll(List.of(flags));
        var builder = new ProcessBuilder(command);
        // The settings of a developer's own node must not reach this one.
        builder.environment().keySet().removeIf(name -> name.startsWith("SLUICE_"));
        return builder;
    }

    private String addressIn(String line, String name) throws IOException {
        var found = Pattern.compile("\"" + name + "\":\"([^\"]+)\"").matcher(line);
        if (!found.find()) {
            throw new IOException(line + "\n" + Files.readString(folder.resolve("log")));
        }
        return found.group(1);
    }

    private void stop() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
        try (var files = Files.walk(folder)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
