import io.lettuce.core.ScriptOutputType;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import redis.clients.jedis.ConnectionPoolConfig;
import redis.clients.jedis.RedisClient;
import sluice.client.Answer;
import sluice.client.Client;
import sluice.client.Item;

/** Buys with the package, with Lettuce or with Jedis. Each caller is a thread, or a chain of futures. */
record Shop(Library library, boolean isBasket, long end) {
    /** Returns the result of a call, or its future. */
    interface Library {
        Object buy(boolean isBasket, String user, String order);
    }

    private interface Redis {
        Object run(String script, List<String> keys, List<String> arguments);
    }

    private static final List<String> PRODUCTS = List.of("SNK-AIR-42", "LACES", "SOCKS");
    private static final String SKU = PRODUCTS.get(0);
    private static final AtomicLong BUYERS = new AtomicLong();

    public static void main(String[] args) {
        boolean hasFutures = args[0].equals("futures");
        var library = switch (args[1]) {
            case "sluice" -> withSluice(args[2], hasFutures);
            case "lettuce" -> withScripts(lettuce(args[2], hasFutures), args[3], args[4]);
            default -> withScripts(jedis(URI.create(args[2])), args[3], args[4]);
        };
        var threads = Executors.newCachedThreadPool();
        try {
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
                String[] words = line.split(" ");
                long before = BUYERS.get();
                long end = System.nanoTime() + (long) (1e9 * Double.parseDouble(words[2]));
                var shop = new Shop(library, words[0].equals("basket"), end);
                Stream.generate(() -> hasFutures ? shop.buyInChain(new CompletableFuture<>())
                        : CompletableFuture.runAsync(shop::buyInLoop, threads))
                    .limit(Integer.parseInt(words[1])).toList().forEach(CompletableFuture::join);
                System.out.println(BUYERS.get() - before);
            });
        } finally {
            // After a failure, the threads of a library can keep the process alive.
            System.out.close();
            threads.shutdown();
        }
    }

    private void buyInLoop() {
        while (System.nanoTime() < end) {
            check(buy());
        }
    }

    private CompletableFuture<Void> buyInChain(CompletableFuture<Void> ended) {
        if (System.nanoTime() < end) {
            ((CompletionStage<?>) buy()).thenAccept(result -> {
                check(result);
                buyInChain(ended);
            }).exceptionally(error -> {
                ended.completeExceptionally(error);
                return null;
            });
        } else {
            ended.complete(null);
        }
        return ended;
    }

    private Object buy() {
        long buyer = BUYERS.incrementAndGet();
        return library.buy(isBasket, "buyer-" + buyer + "@example.com", "2026-" + buyer);
    }

    private static void check(Object result) {
        if (!(result instanceof Answer answer ? answer.ok() : result.equals(1L))) {
            throw new IllegalStateException("refused: " + result);
        }
    }

    private static Library withSluice(String url, boolean hasFutures) {
        var client = new Client(url);
        var items = PRODUCTS.stream().map(product -> new Item(product, 1)).toList();
        if (hasFutures) {
            return (isBasket, user, order) -> isBasket
                ? client.basketAsync(user, items, options -> options.id(order))
                : client.reserveAsync(SKU, user, 1, options -> options.id(order));
        }
        return (isBasket, user, order) -> isBasket
            ? client.basket(user, items, options -> options.id(order))
            : client.reserve(SKU, user, 1, options -> options.id(order));
    }

    private static Library withScripts(Redis redis, String reserve, String basket) {
        var keys = List.of("product:" + SKU, "buyers:" + SKU, "events");
        var prefixes = List.of("product:", "buyers:", "events");
        return (isBasket, user, order) -> {
            var arguments = new ArrayList<>(List.of(user, "1", Long.toString(System.currentTimeMillis())));
            if (isBasket) {
                arguments.addAll(PRODUCTS);
            }
            return redis.run(isBasket ? basket : reserve, isBasket ? prefixes : keys, arguments);
        };
    }

    /** All callers share one connection. */
    private static Redis lettuce(String url, boolean hasFutures) {
        var connection = io.lettuce.core.RedisClient.create(url).connect();
        return (script, keyList, argumentList) -> {
            String[] keys = keyList.toArray(String[]::new);
            String[] arguments = argumentList.toArray(String[]::new);
            if (hasFutures) {
                return connection.async().evalsha(script, ScriptOutputType.INTEGER, keys, arguments);
            }
            return connection.sync().evalsha(script, ScriptOutputType.INTEGER, keys, arguments);
        };
    }

    /** Each thread gets a connection. */
    private static Redis jedis(URI url) {
        var pool = new ConnectionPoolConfig();
        pool.setMaxTotal(-1);
        pool.setMaxIdle(-1);
        var client = RedisClient.builder().hostAndPort(url.getHost(), url.getPort()).poolConfig(pool).build();
        return client::evalsha;
    }
}
