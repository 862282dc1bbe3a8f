package seckill;

import com.alibaba.fastjson2.JSON;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;
import org.springframework.transaction.support.TransactionTemplate;

/** Writes an order to MySQL for each sale in RocketMQ. After an exception, the messages come again. */
@Component
class OrderWriter implements AutoCloseable {
    private static final String INSERT =
            "insert into orders values (?, ?, ?) on duplicate key update message = message";

    private final DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("orders");

    OrderWriter(JdbcTemplate database, TransactionTemplate transaction,
            @Value("${seckill.name-server}") String nameServer, @Value("${seckill.topic}") String topic)
            throws MQClientException {
        consumer.setNamesrvAddr(nameServer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeMessageBatchMaxSize(32);
        consumer.subscribe(topic, "confirmed");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            List<Object[]> rows = messages.stream().map(OrderWriter::rowOf).toList();
            transaction.executeWithoutResult(unused -> database.batchUpdate(INSERT, rows));
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
    }

    private static Object[] rowOf(MessageExt message) {
        var event = JSON.parseObject(message.getBody());
        return new Object[] {message.getKeys(), event.getString("product_str"), event.getString("user_str")};
    }

    @Override
    public void close() {
        consumer.shutdown();
    }
}
