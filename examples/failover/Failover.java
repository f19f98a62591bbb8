import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/** Sends and consumes 150 messages with default settings. The argument is the NameServer address. */
public class Failover {
    private static final String TOPIC = "payments";
    private static final int COUNT = 150;
    private static final long LIMIT_MS = 120_000;

    public static void main(String[] args) throws Exception {
        Set<String> received = ConcurrentHashMap.newKeySet();
        var consumer = new DefaultMQPushConsumer("failover_consumer");
        consumer.setNamesrvAddr(args[0]);
        consumer.subscribe(TOPIC, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            for (var message : messages) received.add(new String(message.getBody()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        var producer = new DefaultMQProducer("failover_producer");
        producer.setNamesrvAddr(args[0]);
        producer.start();
        consumer.start();

        long deadlineMs = System.currentTimeMillis() + LIMIT_MS;
        int sent = 0;
        int failed = 0;
        while (sent < COUNT && System.currentTimeMillis() < deadlineMs) {
            if (send(producer, "payment " + (sent + 1))) sent++;
            else failed++;
            Thread.sleep(100);
        }
        while (received.size() < sent && System.currentTimeMillis() < deadlineMs) Thread.sleep(100);
        System.out.println("sent " + sent + ", failed " + failed + ", received " + received.size());
        producer.shutdown();
        consumer.shutdown();
    }

    private static boolean send(DefaultMQProducer producer, String body) {
        long startedMs = System.currentTimeMillis();
        try {
            var status = producer.send(new Message(TOPIC, body.getBytes())).getSendStatus();
            System.out.println(body + ": " + status + " in " + (System.currentTimeMillis() - startedMs) + " ms");
            return status == SendStatus.SEND_OK;
        } catch (Exception error) {
            System.out.println(body + ": " + error);
            return false;
        }
    }
}
