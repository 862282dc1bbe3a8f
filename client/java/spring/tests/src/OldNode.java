package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import sluice.client.Client;
import sluice.client.Item;
import sluice.client.SluiceException;
import sluice.client.Status;
import sluice.shop.Held;
import sluice.shop.Released;
import sluice.shop.Shop;
import sluice.shop.Sold;

/** A node that has forgotten unpaid and sold orders, and has folded one, as after some months. */
record OldNode(Process process, String url, String nativeUrl, Client client, Path folder) {
    private static final String BINARY = System.getenv().getOrDefault("SLUICE_BINARY", "sluice");

    static OldNode start(Path folder) throws Exception {
        Process process = command(BINARY, "serve", "--data=" + folder.resolve("data"),
                "--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0", "--redis-listen=127.0.0.1:0",
                "--ops-listen=127.0.0.1:0", "--json", "--log-filter=error", "--disk-free-min=0",
                "--clock-sync-wait=0s", "--outcome-retention=1s").start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
        String ports = process.inputReader().readLine();
        String url = field(ports, "http");
        var client = new Client(url, options -> options.timeout(Duration.ofMinutes(1)));
        client.putProduct("folded", 2);
        client.putProduct("forgotten", 2);
        assertTrue(client.setReturnTerms("forgotten", options -> options.periodMs(0)).ok());
        var shop = new Shop(client);
        hold(shop, "unpaid", "folded");
        assertInstanceOf(Released.class, shop.release("unpaid", "ann"));
        for (String sku : List.of("folded", "forgotten")) {
            assertInstanceOf(Sold.class, shop.settle(hold(shop, sku, sku).reference(), "pi_" + sku));
        }
        StarterTest.await(() -> hasForgotten(client));
        var limits = command(BINARY, "limits", "--outcome-retention=1d", "--server", field(ports, "url"));
        assertEquals(0, limits.start().waitFor());
        return new OldNode(process, url, field(ports, "url"), client, folder);
    }

    void apply(String drop) throws Exception {
        run("apply", Files.writeString(folder.resolve("drop.toml"), drop).toString());
    }

    /** For a command that asks a question. */
    void run(String... words) throws Exception {
        send(Stream.concat(Stream.of(words), Stream.of("--yes")).toArray(String[]::new));
    }

    void send(String... words) throws Exception {
        var command = command(BINARY).redirectOutput(Redirect.DISCARD);
        command.command().addAll(List.of(words));
        command.command().addAll(List.of("--deadline=60s", "--server", nativeUrl));
        assertEquals(0, command.start().waitFor());
    }

    void stop() {
        client.close();
        process.destroyForcibly().onExit().join();
    }

    private static ProcessBuilder command(String... words) {
        var command = new ProcessBuilder(words).redirectError(Redirect.INHERIT);
        command.environment().keySet().removeIf(name -> name.startsWith("SLUICE_"));
        return command;
    }

    private static Held hold(Shop shop, String cart, String sku) {
        return assertInstanceOf(Held.class, shop.hold(cart, "ann", List.of(new Item(sku, 1))));
    }

    private static boolean hasForgotten(Client client) {
        try {
            client.showReservation("forgotten#1");
            return false;
        } catch (SluiceException.Rejected rejected) {
            return rejected.answer().status() == Status.MAYBE_FORGOTTEN;
        }
    }

    private static String field(String json, String name) {
        var found = Pattern.compile("\"" + name + "\":\"([^\"]+)\"").matcher(json);
        assertTrue(found.find(), json);
        return found.group(1);
    }
}
