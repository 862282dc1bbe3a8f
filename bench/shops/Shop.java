import io.lettuce.core.ScriptOutputType;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import redis.clients.jedis.ConnectionPoolConfig;
import redis.clients.jedis.RedisClient;
import sluice.client.Client;
import sluice.client.Item;

/** Buys with the package, with Lettuce or with Jedis. Each caller is a thread that blocks. */
final class Shop {
    /** Tells whether the buyer has got the units. */
    private interface Library {
        boolean buy(boolean isBasket, String user, String order);
    }

    private interface Redis {
        Object run(String script, List<String> keys, List<String> arguments);
    }

    private static final List<String> PRODUCTS = List.of("SNK-AIR-42", "LACES", "SOCKS");
    private static final String SKU = PRODUCTS.get(0);
    private static final AtomicLong BUYERS = new AtomicLong();

    public static void main(String[] args) throws Exception {
        var library = switch (args[0]) {
            case "sluice" -> withSluice(args[1]);
            case "lettuce" -> withScripts(lettuce(args[1]), args[2], args[3]);
            default -> withScripts(jedis(URI.create(args[1])), args[2], args[3]);
        };
        var threads = Executors.newCachedThreadPool();
        var input = new BufferedReader(new InputStreamReader(System.in));
        try {
            for (String line; (line = input.readLine()) != null; ) {
                String[] words = line.split(" ");
                long before = BUYERS.get();
                long end = System.nanoTime() + (long) (1e9 * Double.parseDouble(words[2]));
                Callable<Object> caller = () -> buyUntil(end, library, words[0].equals("basket"));
                for (var ended : threads.invokeAll(Collections.nCopies(Integer.parseInt(words[1]), caller))) {
                    ended.get();
                }
                System.out.println(BUYERS.get() - before);
            }
        } finally {
            // After a failure, the threads of a library can keep the process alive.
            System.out.close();
            threads.shutdown();
        }
    }

    private static Object buyUntil(long end, Library library, boolean isBasket) {
        while (System.nanoTime() < end) {
            long buyer = BUYERS.incrementAndGet();
            if (!library.buy(isBasket, "buyer-" + buyer + "@example.com", "2026-" + buyer)) {
                throw new IllegalStateException("refused");
            }
        }
        return null;
    }

    private static Library withSluice(String url) {
        var client = new Client(url);
        var items = PRODUCTS.stream().map(product -> new Item(product, 1)).toList();
        return (isBasket, user, order) -> isBasket
            ? client.basket(user, items, options -> options.id(order)).ok()
            : client.reserve(SKU, user, 1, options -> options.id(order)).ok();
    }

    private static Library withScripts(Redis redis, String reserve, String basket) {
        var keys = List.of("product:" + SKU, "buyers:" + SKU, "events");
        var prefixes = List.of("product:", "buyers:", "events");
        return (isBasket, user, order) -> {
            var arguments = new ArrayList<>(List.of(user, "1", Long.toString(System.currentTimeMillis())));
            if (isBasket) {
                arguments.addAll(PRODUCTS);
            }
            return redis.run(isBasket ? basket : reserve, isBasket ? prefixes : keys, arguments).equals(1L);
        };
    }

    /** All threads share one connection, as its documentation advises. */
    private static Redis lettuce(String url) {
        var commands = io.lettuce.core.RedisClient.create(url).connect().sync();
        return (script, keys, arguments) -> commands.evalsha(
            script, ScriptOutputType.INTEGER, keys.toArray(String[]::new), arguments.toArray(String[]::new));
    }

    /** Each thread gets a connection. */
    private static Redis jedis(URI url) {
        var pool = new ConnectionPoolConfig();
        pool.setMaxTotal(-1);
        pool.setMaxIdle(-1);
        return RedisClient.builder().hostAndPort(url.getHost(), url.getPort()).poolConfig(pool).build()::evalsha;
    }
}
