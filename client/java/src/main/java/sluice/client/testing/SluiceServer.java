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

/**
 * A real node for the tests of a shop, on free ports and with an empty ledger. With JUnit:
 *
 * <pre>{@code @AutoClose final SluiceServer sluice = SluiceServer.start();}</pre>
 */
public final class SluiceServer implements AutoCloseable {
    private static final List<String> FLAGS = List.of(
        "--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0", "--redis-listen=127.0.0.1:0",
        "--ops-listen=127.0.0.1:0", "--json", "--log-filter=error", "--disk-free-min=0",
        "--clock-sync-wait=0s");
    private static final Pattern URL = Pattern.compile("\"http\":\"([^\"]+)\"");

    private final Thread atExit = new Thread(this::stop);
    private final Path folder;
    private Process process;
    private String url;
    private Client client;

    private SluiceServer() throws IOException {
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
            server = new SluiceServer();
            server.launch(binary);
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

    private void launch(Path binary) throws IOException {
        Path data = folder.resolve("data");
        var command = new ArrayList<>(List.of(binary.toString(), "serve", "--data=" + data));
        command.addAll(FLAGS);
        // Test runners use the standard streams of their JVM for themselves.
        Path log = folder.resolve("log");
        var builder = new ProcessBuilder(command).redirectError(log.toFile());
        // The settings of a developer's own node must not reach this one.
        builder.environment().keySet().removeIf(name -> name.startsWith("SLUICE_"));
        process = builder.start();
        String line = String.valueOf(process.inputReader(StandardCharsets.UTF_8).readLine());
        var found = URL.matcher(line);
        if (!found.find()) {
            throw new IOException(line + "\n" + Files.readString(log));
        }
        url = found.group(1);
        client = new Client(url);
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
