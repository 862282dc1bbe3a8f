import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.StatefulRedisConnection;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import sluice.client.Item;
import sluice.shop.Held;
import sluice.shop.Refused;
import sluice.shop.Shop;
import sluice.shop.Sold;

/** A thread or a chain of futures that holds carts and sells them, with the package or with Lettuce. */
final class Checkouts {
    /** Each call returns its result, or its future. */
    private interface Stock {
        Object hold(boolean hasFutures, String cart, String user, String product);

        Object settle(boolean hasFutures, String cart, Object held);
    }

    private record SluiceStock(Shop shop) implements Stock {
        @Override
        public Object hold(boolean hasFutures, String cart, String user, String product) {
            var items = List.of(new Item(product, 1));
            // The tutorial passes the door's header, which is absent in a drop without a waiting room.
            String tickets = null;
            return hasFutures ? shop.async().hold(cart, user, items, it -> it.ticket(tickets))
                : shop.hold(cart, user, items, it -> it.ticket(tickets));
        }

        @Override
        public Object settle(boolean hasFutures, String cart, Object held) {
            String reference = ((Held) held).reference();
            String payment = "pi_" + cart;
            return hasFutures ? shop.async().settle(reference, payment) : shop.settle(reference, payment);
        }
    }

    /** All callers share one connection. */
    private record LettuceStock(StatefulRedisConnection<String, String> redis, String reserve, String confirm)
        implements Stock {
        @Override
        public Object hold(boolean hasFutures, String cart, String user, String product) {
            String[] keys = {"hold:" + cart, "stock:" + product, "buyers", "deadlines", "events"};
            String deadline = Long.toString(System.currentTimeMillis() + HOLD_MS);
            return run(hasFutures, reserve, keys, cart, product, user, deadline);
        }

        @Override
        public Object settle(boolean hasFutures, String cart, Object held) {
            return run(hasFutures, confirm, new String[] {"deadlines", "events"}, cart);
        }

        private Object run(boolean hasFutures, String script, String[] keys, String... arguments) {
            if (hasFutures) {
                return redis.async().evalsha(script, ScriptOutputType.INTEGER, keys, arguments);
            }
            return redis.sync().evalsha(script, ScriptOutputType.INTEGER, keys, arguments);
        }
    }

    private record BatchedStock(BatchedValkey valkey) implements Stock {
        @Override
        public Object hold(boolean hasFutures, String cart, String user, String product) {
            var result = valkey.call("h", cart, user, product);
            return hasFutures ? result : result.join();
        }

        @Override
        public Object settle(boolean hasFutures, String cart, Object held) {
            var result = valkey.call("s", cart, "pi_" + cart, "");
            return hasFutures ? result : result.join();
        }
    }

    private static final List<String> PRODUCTS =
        IntStream.range(0, 10).mapToObj(it -> "SNK-AIR-" + it).toList();
    private static final long HOLD_MS = 900_000;
    private static final AtomicLong BUYERS = new AtomicLong();

    private final Stock stock;
    private final long endNs;
    private final LongStream.Builder timesNs = LongStream.builder();
    private long calledNs;
    private long buyers;
    private String cart;
    /** The result of the hold that is being settled, or null. */
    private Object held;

    private Checkouts(Stock stock, long endNs) {
        this.stock = stock;
        this.endNs = endNs;
    }

    public static void main(String[] args) {
        Stock stock = switch (args[1]) {
            case "sluice" -> new SluiceStock(new Shop(args[2]));
            case "durable" -> new BatchedStock(new BatchedValkey(args[2]));
            default -> new LettuceStock(RedisClient.create(args[2]).connect(), args[3], args[4]);
        };
        var threads = Executors.newCachedThreadPool();
        try {
            var input = new BufferedReader(new InputStreamReader(System.in));
            input.lines().forEach(line -> runRound(stock, threads, line.split(" ")));
        } finally {
            // After a failure, the threads of a library can keep the process alive.
            System.out.close();
            threads.shutdown();
        }
    }

    private static void runRound(Stock stock, Executor threads, String[] words) {
        long beganNs = System.nanoTime();
        long endNs = beganNs + (long) (1e9 * Double.parseDouble(words[2]));
        long count = Long.parseLong(words[1]);
        var callers = Stream.generate(() -> new Checkouts(stock, endNs)).limit(count).toList();
        var ends = callers.stream().map(caller -> words[0].equals("futures")
            ? caller.buyInChain(new CompletableFuture<>())
            : CompletableFuture.runAsync(caller::buyInLoop, threads));
        ends.toList().forEach(CompletableFuture::join);
        double seconds = (System.nanoTime() - beganNs) / 1e9;
        long buyers = callers.stream().mapToLong(caller -> caller.buyers).sum();
        long[] times = callers.stream().flatMapToLong(caller -> caller.timesNs.build()).sorted().toArray();
        double p50Ms = times[times.length / 2] / 1e6;
        double p99Ms = times[(int) (times.length * 0.99)] / 1e6;
        long sold = times.length - buyers;
        System.out.println(buyers + " " + sold + " 0 " + seconds + " " + p50Ms + " " + p99Ms);
    }

    private void buyInLoop() {
        boolean continues = true;
        while (continues) {
            continues = accept(call(false));
        }
    }

    private CompletableFuture<Void> buyInChain(CompletableFuture<Void> ended) {
        ((CompletionStage<?>) call(true)).thenAccept(result -> {
            if (accept(result)) {
                buyInChain(ended);
            } else {
                ended.complete(null);
            }
        }).exceptionally(error -> {
            ended.completeExceptionally(error);
            return null;
        });
        return ended;
    }

    private Object call(boolean hasFutures) {
        calledNs = System.nanoTime();
        if (held != null) {
            return stock.settle(hasFutures, cart, held);
        }
        buyers++;
        long buyer = BUYERS.incrementAndGet();
        cart = "2026-0-" + buyer;
        String product = PRODUCTS.get((int) (buyer % PRODUCTS.size()));
        return stock.hold(hasFutures, cart, "buyer-0-" + buyer + "@example.com", product);
    }

    /** Returns whether another call follows. */
    private boolean accept(Object result) {
        long nowNs = System.nanoTime();
        timesNs.add(nowNs - calledNs);
        boolean isSoldOut =
            result instanceof Refused it ? it.reason().equals("insufficient") : result.equals(-1L);
        if (!(isSoldOut || result instanceof Held || result instanceof Sold || result.equals(1L))) {
            throw new IllegalStateException("refused: " + result);
        }
        held = held == null && !isSoldOut ? result : null;
        return held != null || nowNs < endNs;
    }
}
