import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.stream.Stream;
import org.springframework.dao.QueryTimeoutException;
import org.springframework.data.redis.connection.RedisNode;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisCallback;
import org.springframework.data.redis.core.StringRedisTemplate;

/** Sends commands through Sentinel with Spring Data Redis on Lettuce. */
final class WithSpring {
    private static final ObjectMapper MAPPER = new ObjectMapper();

    private WithSpring() {}

    public static void main(String[] nodes) throws Exception {
        var factory = connect(nodes, Duration.ofSeconds(3));
        var template = new StringRedisTemplate(factory);
        Lines.answer((command, words) -> {
            try {
                return command.equals("GET")
                        ? template.opsForValue().get(words[0]) : call(template, command, words);
            } catch (QueryTimeoutException error) {
                // Lettuce keeps a connection to a frozen node.
                factory.resetConnection();
                throw error;
            }
        });
    }

    static String call(StringRedisTemplate template, String command, String... arguments) throws IOException {
        byte[][] words = Stream.concat(Stream.of(arguments), Stream.of("JSON"))
                .map(word -> word.getBytes(UTF_8)).toArray(byte[][]::new);
        RedisCallback<byte[]> send = connection -> (byte[]) connection.execute(command, words);
        var reply = MAPPER.readTree(template.execute(send));
        return "%s order %s reference %s".formatted(
                reply.get("status").asText(), reply.path("order").asText(), reply.path("reference").asText());
    }

    static LettuceConnectionFactory connect(String[] nodes, Duration timeout) throws Exception {
        Lines.trustAuthority();
        var sentinels = new RedisSentinelConfiguration().master("mymaster");
        Stream.of(nodes).map(RedisNode::fromString).forEach(sentinels::addSentinel);
        sentinels.setPassword(Lines.TOKEN);
        sentinels.setSentinelPassword(Lines.TOKEN);
        var options = LettuceClientConfiguration.builder().commandTimeout(timeout);
        if (Lines.HAS_TLS) {
            options.useSsl();
        }
        var factory = new LettuceConnectionFactory(sentinels, options.build());
        factory.afterPropertiesSet();
        return factory;
    }
}
