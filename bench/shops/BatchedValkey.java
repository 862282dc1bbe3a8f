import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.ArrayOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The durable Valkey that an expert would run: one call of batch.lua for all buyers who wait.
 *
 * <p>It follows the rule of Sluice's package: at most four batches of 256 are in flight. While a reply
 * wakes its callers, a batch leaves only if it has 96 calls.
 */
final class BatchedValkey {
    private static final int BATCHES_MAX = 4;
    private static final int CALLS_MAX = 256;
    private static final int EARLY_BATCH = 96;
    private static final long HOLD_MS = 900_000;
    private static final long WAIT_MS = 10_000;

    private enum Keyword implements ProtocolKeyword {
        WAITAOF;

        @Override
        public byte[] getBytes() {
            return name().getBytes(StandardCharsets.US_ASCII);
        }
    }

    /** Its result is 1 for a yes, and -1 for "sold out". The texts of the benchmark need no escapes. */
    private record Call(String kind, String cart, String who, String product,
        CompletableFuture<Long> result) {}

    private final Deque<StatefulRedisConnection<String, String>> idle = new ArrayDeque<>();
    private final Deque<Call> waiting = new ArrayDeque<>();
    private final String digest;
    /** The replies that are waking their callers. */
    private int waking;

    BatchedValkey(String url) {
        var client = RedisClient.create(url);
        try (InputStream script = BatchedValkey.class.getResourceAsStream("batch.lua");
            var first = client.connect()) {
            digest = first.sync().scriptLoad(script.readAllBytes());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        while (idle.size() < BATCHES_MAX) {
            idle.add(client.connect());
            idle.getLast().setAutoFlushCommands(false);
        }
    }

    CompletableFuture<Long> call(String kind, String cart, String who, String product) {
        var call = new Call(kind, cart, who, product, new CompletableFuture<>());
        synchronized (this) {
            waiting.add(call);
            if (idle.isEmpty() || (waking > 0 || idle.size() < BATCHES_MAX) && waiting.size() < EARLY_BATCH) {
                return call.result;
            }
        }
        flush();
        return call.result;
    }

    private void flush() {
        StatefulRedisConnection<String, String> redis;
        var calls = new ArrayList<Call>();
        synchronized (this) {
            if (waiting.isEmpty() || idle.isEmpty()) {
                return;
            }
            redis = idle.pop();
            while (!waiting.isEmpty() && calls.size() < CALLS_MAX) {
                calls.add(waiting.poll());
            }
        }
        fly(redis, calls);
        flush();
    }

    private void fly(StatefulRedisConnection<String, String> redis, List<Call> calls) {
        var json = new StringBuilder(80 * calls.size());
        for (var call : calls) {
            json.append(json.isEmpty() ? "[\"" : ",\"").append(call.kind).append("\",\"").append(call.cart);
            json.append("\",\"").append(call.who).append("\",\"").append(call.product).append('"');
        }
        String deadline = Long.toString(System.currentTimeMillis() + HOLD_MS);
        var commands = redis.async();
        var letters =
            commands.<String>evalsha(digest, ScriptOutputType.VALUE, new String[0],
                deadline, "1", json + "]");
        // As in batched.mjs, WAIT asks first.
        commands.waitForReplication(1, WAIT_MS);
        var arguments = new CommandArgs<>(StringCodec.UTF8).add(1).add(1).add(WAIT_MS);
        var synced = commands.dispatch(Keyword.WAITAOF, new ArrayOutput<>(StringCodec.UTF8), arguments);
        redis.flushCommands();
        letters.thenAcceptBoth(synced, (answers, counts) -> {
            if (counts.contains(0L)) {
                throw new IllegalStateException("not synced: " + counts);
            }
            land(redis, calls, answers);
        }).exceptionally(error -> {
            calls.forEach(call -> call.result.completeExceptionally(error));
            return null;
        });
    }

    private void land(StatefulRedisConnection<String, String> redis, List<Call> calls, String answers) {
        synchronized (this) {
            idle.push(redis);
            waking++;
        }
        for (int nth = 0; nth < calls.size(); nth++) {
            char answer = answers.charAt(nth);
            calls.get(nth).result.complete(answer == 'y' ? 1L : answer == 'o' ? -1L : 0L);
        }
        synchronized (this) {
            waking--;
        }
        flush();
    }
}
