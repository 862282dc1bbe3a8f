import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.data.redis.connection.stream.Consumer;
import org.springframework.data.redis.connection.stream.ReadOffset;
import org.springframework.data.redis.connection.stream.StreamOffset;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.stream.StreamMessageListenerContainer;
import org.springframework.data.redis.stream.StreamMessageListenerContainer.StreamReadRequest;

/**
 * Like {@link WithSpring}, with a stream listener. The page counts the sales that the listener has
 * got, instead of asking for the free units.
 */
final class SpringListener {
    private static final int STOCK = 9;

    private SpringListener() {}

    public static void main(String[] nodes) throws Exception {
        var factory = WithSpring.connect(nodes, Duration.ofSeconds(5));
        var template = new StringRedisTemplate(factory);
        template.opsForStream().createGroup("shop:orders", ReadOffset.from("0"), "mailers");
        Set<String> paid = ConcurrentHashMap.newKeySet();
        var container = StreamMessageListenerContainer.create(factory);
        var events = StreamOffset.create("shop:orders", ReadOffset.lastConsumed());
        var request = StreamReadRequest.builder(events).consumer(Consumer.from("mailers", "worker-1"))
                .autoAcknowledge(false).cancelOnError(error -> false).build();
        container.register(request, event -> {
            if (event.getValue().get("kind").equals("confirmed")) {
                paid.add(event.getValue().get("id"));
            }
            template.opsForStream().acknowledge("mailers", event);
        });
        container.start();
        Lines.answer((command, words) -> command.equals("GET")
                ? String.valueOf(STOCK - paid.size()) : WithSpring.call(template, command, words));
    }
}
