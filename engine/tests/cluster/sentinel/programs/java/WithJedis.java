import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.stream.Stream;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;

/** Sends commands through Sentinel with Jedis. */
final class WithJedis {
    private WithJedis() {}

    public static void main(String[] nodes) throws Exception {
        Lines.trustAuthority();
        var options = DefaultJedisClientConfig.builder().password(Lines.TOKEN).ssl(Lines.HAS_TLS)
                .timeoutMillis(3000).build();
        var all = new LinkedHashSet<>(Stream.of(nodes).map(HostAndPort::from).toList());
        UnifiedJedis jedis = RedisSentinelClient.builder().masterName("mymaster").sentinels(all)
                .clientConfig(options).sentinelClientConfig(options).build();
        Lines.answer((command, words) ->
                command.equals("GET") ? jedis.get(words[0]) : call(jedis, command, words));
    }

    @SuppressWarnings("deprecation")
    static String call(UnifiedJedis jedis, String command, String... arguments) {
        List<?> reply = (List<?>) jedis.sendCommand(() -> command.getBytes(UTF_8), arguments);
        return String.join(" ", reply.stream().map(word -> new String((byte[]) word, UTF_8)).toList());
    }
}
