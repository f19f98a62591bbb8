package checks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import io.apogee.junit.EmbeddedApogeeBroker;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/** A producer and a consumer with default settings. The consumer starts first, and rejects the body "bad". */
final class Clients implements AutoCloseable {
    /** Less than a rebalance (20 s) or a route refresh (30 s) would take. */
    static final int SOON_S = 15;

    final DefaultMQProducer producer = new DefaultMQProducer("shop");
    final BlockingQueue<String> received = new LinkedBlockingQueue<>();
    private final DefaultMQPushConsumer consumer;
    private final String topic;

    Clients(EmbeddedApogeeBroker broker, String topic, String group) throws Exception {
        this.topic = topic;
        consumer = new DefaultMQPushConsumer(group);
        consumer.setNamesrvAddr(broker.getNamesrvAddr());
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            String body = new String(messages.get(0).getBody(), UTF_8);
            received.add(body);
            return body.equals("bad") ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        producer.setNamesrvAddr(broker.getNamesrvAddr());
        producer.start();
    }

    void send(String body) throws Exception {
        producer.send(new Message(topic, body.getBytes(UTF_8)));
    }

    /** Waits for a message with this body. Skips other messages, because a failover can redeliver them. */
    void expect(String body) throws InterruptedException {
        String next;
        do {
            next = received.poll(SOON_S, TimeUnit.SECONDS);
            assertNotNull(next, "the consumer did not receive " + body);
        } while (!next.equals(body));
    }

    @Override
    public void close() {
        producer.shutdown();
        consumer.shutdown();
    }
}
