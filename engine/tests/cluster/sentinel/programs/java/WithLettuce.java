import static java.nio.charset.StandardCharsets.UTF_8;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SocketOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.ValueListOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import java.time.Duration;

/** Sends commands through Sentinel with Lettuce. */
final class WithLettuce {
    private static final Duration TIMEOUT = Duration.ofSeconds(3);
    private static StatefulRedisConnection<String, String> connection;

    private WithLettuce() {}

    public static void main(String[] nodes) throws Exception {
        Lines.trustAuthority();
        var address = secured(RedisURI.builder()).withSentinelMasterId("mymaster");
        for (String node : nodes) {
            String[] parts = node.split(":");
            var sentinel = secured(RedisURI.Builder.redis(parts[0], Integer.parseInt(parts[1])));
            address.withSentinel(sentinel.withTimeout(Duration.ofSeconds(1)).build());
        }
        var client = RedisClient.create(address.withTimeout(TIMEOUT).build());
        var socket = SocketOptions.builder().connectTimeout(Duration.ofSeconds(1)).build();
        client.setOptions(ClientOptions.builder().socketOptions(socket).build());
        Lines.answer((command, words) -> {
            connection = connection == null ? client.connect() : connection;
            try {
                var commands = connection.sync();
                return command.equals("GET") ? commands.get(words[0]) : call(commands, command, words);
            } catch (RedisCommandTimeoutException error) {
                // Lettuce keeps a connection to a frozen node.
                connection.closeAsync();
                connection = null;
                throw error;
            }
        });
    }

    static String call(RedisCommands<String, String> commands, String command, String... arguments) {
        ProtocolKeyword keyword = () -> command.getBytes(UTF_8);
        var words = new CommandArgs<>(StringCodec.UTF8).addValues(arguments);
        return String.join(" ", commands.dispatch(keyword, new ValueListOutput<>(StringCodec.UTF8), words));
    }

    private static RedisURI.Builder secured(RedisURI.Builder address) {
        address.withSsl(Lines.HAS_TLS);
        return Lines.TOKEN == null ? address : address.withPassword(Lines.TOKEN.toCharArray());
    }
}
