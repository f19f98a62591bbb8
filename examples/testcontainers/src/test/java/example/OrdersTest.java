package example;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.*;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.junit.jupiter.api.Test;
import org.testcontainers.junit.jupiter.*;

@Testcontainers
class OrdersTest {
    @Container
    static final ApogeeContainer APOGEE = new ApogeeContainer(System.getProperty("apogee.image", "apogee"));

    @Test
    void deliversAnOrder() throws Exception {
        APOGEE.createTopic("orders");
        var received = new LinkedBlockingQueue<String>();

        var producer = new DefaultMQProducer("shop");
        producer.setNamesrvAddr(APOGEE.getAddress());
        var consumer = new DefaultMQPushConsumer("billing");
        consumer.setNamesrvAddr(APOGEE.getAddress());
        consumer.subscribe("orders", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            for (var message : messages) received.add(new String(message.getBody()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });

        try {
            consumer.start();
            producer.start();
            producer.send(new Message("orders", "order 17".getBytes()));
            assertEquals("order 17", received.poll(60, TimeUnit.SECONDS));
        } finally {
            producer.shutdown();
            consumer.shutdown();
        }
    }
}
