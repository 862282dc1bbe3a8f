package seckill;

import com.alibaba.fastjson2.JSON;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Profile;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import org.springframework.stereotype.Component;

/** The usual way, for the comparison. A crash between the script and the message loses the unit. */
@Component
@Profile("redis")
class RedisStock implements Stock, AutoCloseable {
    private static final RedisScript<Boolean> TAKE = RedisScript.of("""
            if tonumber(redis.call('GET', KEYS[1]) or 0) < 1 then return false end
            if redis.call('SADD', KEYS[2], ARGV[1]) == 0 then return false end
            redis.call('DECR', KEYS[1])
            return true
            """, Boolean.class);

    private final StringRedisTemplate redis;
    private final DefaultMQProducer producer = new DefaultMQProducer("seckill");
    private final String topic;

    RedisStock(StringRedisTemplate redis, @Value("${seckill.name-server}") String nameServer,
            @Value("${seckill.topic}") String topic) throws MQClientException {
        this.redis = redis;
        this.topic = topic;
        producer.setNamesrvAddr(nameServer);
        // A send that gives up loses its unit, and a cold broker can need more than the default of 3 s.
        producer.setSendMsgTimeout(30_000);
        producer.setMqClientApiTimeout(30_000);
        producer.start();
    }

    @Override
    public boolean sell(String sku, String user) throws Exception {
        if (!Boolean.TRUE.equals(redis.execute(TAKE, List.of("stock:" + sku, "buyers:" + sku), user))) {
            return false;
        }
        byte[] body = JSON.toJSONBytes(Map.of("product_str", sku, "user_str", user));
        producer.send(new Message(topic, "confirmed", sku + "-" + user, body));
        return true;
    }

    @Override
    public void close() {
        producer.shutdown();
    }
}
