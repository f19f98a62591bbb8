import io.apogee.junit.EmbeddedApogeeBroker;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/**
 * The steps of a first test, with default clients in a new JVM. The argument is the address of a running NameServer;
 * without it, the program starts a broker as the annotation does. Prints one line of JSON, and waits to be killed.
 */
public class FirstTest {
    public static void main(String[] args) throws Exception {
        long startNanos = System.nanoTime();
        EmbeddedApogeeBroker broker = args.length == 0 ? EmbeddedApogeeBroker.builder().start() : null;
        String address = broker == null ? args[0] : broker.getNamesrvAddr();
        double ready = secondsSince(startNanos);

        DefaultMQProducer producer = new DefaultMQProducer("shop");
        producer.setNamesrvAddr(address);
        producer.start();
        producer.send(new Message("orders", "good".getBytes()));
        Semaphore deliveries = new Semaphore(0);
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("billing");
        consumer.setNamesrvAddr(address);
        consumer.subscribe("orders", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            deliveries.release();
            boolean isGood = new String(messages.get(0).getBody()).equals("good");
            return isGood ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        consumer.start();
        if (!deliveries.tryAcquire(90, TimeUnit.SECONDS)) fail("no message was consumed");
        String result = "{\"firstMessageSeconds\":" + secondsSince(startNanos);

        if (broker != null) {
            long sentNanos = System.nanoTime();
            producer.send(new Message("orders", "bad".getBytes()));
            broker.advanceTimeUntil(() -> !broker.getDeadLetters("billing").isEmpty());
            if (deliveries.availablePermits() != 17) fail(deliveries.availablePermits() + " deliveries instead of 17");
            result += ",\"readySeconds\":" + ready + ",\"deadLetterSeconds\":" + secondsSince(sentNanos);
        }
        System.out.println(result + "}");
        System.in.read();
    }

    private static double secondsSince(long startNanos) {
        return (System.nanoTime() - startNanos) / 1e9;
    }

    private static void fail(String reason) {
        System.err.println(reason);
        System.exit(1);
    }
}
