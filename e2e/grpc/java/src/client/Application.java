package client;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** The commands of e2e/combinations/application.ts. */
final class Application {
    static final Deliveries<MessageView> DELIVERIES = new Deliveries<>();
    private static final ExecutorService THREADS = Executors.newCachedThreadPool();
    private static final Duration AWAIT = Duration.ofSeconds(20);
    private static final Duration INVISIBLE = Duration.ofSeconds(60);
    private static final Duration PAUSE_AFTER_ERROR = Duration.ofMillis(500);
    private static final int RECEIVE_MAX = 16;
    private static final int SETTLE_ATTEMPTS_MAX = 20;
    private static final Map<String, Producer> PUBLISHERS = new ConcurrentHashMap<>();
    private static final Map<String, AutoCloseable> CONSUMERS = new ConcurrentHashMap<>();

    private Application() {
    }

    /** The server checks transactions only with a producer that has named their topic at its start. */
    static Map<String, Object> startPublisher(Options options) throws ClientException {
        Producer producer = Producers.PROVIDER.newProducerBuilder().setClientConfiguration(configuration(options))
            .setTopics(options.text("topics").split(","))
            .setTransactionChecker(message -> "commit".equals(message.getProperties().get("outcome"))
                ? TransactionResolution.COMMIT : TransactionResolution.ROLLBACK)
            .build();
        PUBLISHERS.put(options.text("publisher", "grpc"), producer);
        return Json.object();
    }

    static Map<String, Object> stopPublisher(Options options) throws Exception {
        PUBLISHERS.remove(options.text("publisher")).close();
        return Json.object();
    }

    static Map<String, Object> publish(Options options) throws Exception {
        Producer producer = PUBLISHERS.get(options.text("publisher", "grpc"));
        MessageBuilder builder = options.has("delivery") ? copy(DELIVERIES.message(options)) : build(options.item(0));
        builder.setTopic(options.text("topic"));
        if (options.has("deliverAtMs")) {
            builder.setDeliveryTimestamp(options.longNumber("deliverAtMs", 0));
        }
        if (options.has("shardingKey")) {
            builder.setMessageGroup(options.text("shardingKey"));
        }
        if (options.has("lite")) {
            builder.setLiteTopic(options.text("lite"));
        }
        if (options.has("priority")) {
            builder.setPriority(options.number("priority", 0));
        }
        Message message = builder.build();
        if (options.has("decisions")) {
            for (String decision : options.text("decisions").split(",")) {
                sendInTransaction(producer, message, decision);
            }
        } else if (options.flag("recall")) {
            producer.recallMessage(message.getTopic(), producer.send(message).getRecallHandle());
        } else {
            for (int i = 0; i < options.number("times", 1); i++) {
                producer.send(message);
            }
        }
        return Json.object();
    }

    private static MessageBuilder build(Options options) throws Exception {
        MessageBuilder builder = Producers.PROVIDER.newMessageBuilder().setBody(Bodies.of(options))
            .setTag(options.text("tag")).setKeys(options.text("keys").split(" "));
        options.startingWith("property.").forEach(builder::addProperty);
        return builder;
    }

    /** The SDK cannot send a received message, so an application copies it. */
    private static MessageBuilder copy(MessageView received) {
        MessageBuilder builder = Producers.PROVIDER.newMessageBuilder().setBody(bodyOf(received))
            .setKeys(received.getKeys().toArray(new String[0]));
        received.getTag().ifPresent(builder::setTag);
        received.getProperties().forEach(builder::addProperty);
        return builder;
    }

    private static void sendInTransaction(Producer producer, Message message, String decision) throws ClientException {
        Transaction transaction = producer.beginTransaction();
        producer.send(message, transaction);
        if (decision.equals("commit")) {
            transaction.commit();
        } else if (decision.equals("rollback")) {
            transaction.rollback();
        }
    }

    static Map<String, Object> subscribe(Options options) throws Exception {
        String group = options.text("group");
        Map<String, FilterExpression> filters = Map.of(options.text("topic"),
            new FilterExpression(options.text("expression"), FilterExpressionType.valueOf(options.text("type"))));
        MessageListener listener = message -> handle(group, message) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
        if (options.text("consumer").equals("simple")) {
            SimpleConsumer consumer = Producers.PROVIDER.newSimpleConsumerBuilder()
                .setClientConfiguration(configuration(options)).setConsumerGroup(group).setAwaitDuration(AWAIT)
                .setSubscriptionExpressions(filters).build();
            Duration retryDelay = Duration.ofMillis(options.longNumber("retryMs", 0));
            CONSUMERS.put(group, consumer);
            THREADS.execute(() -> receive(consumer, retryDelay));
        } else if (options.text("consumer").equals("lite")) {
            LitePushConsumer consumer = Producers.PROVIDER.newLitePushConsumerBuilder()
                .setClientConfiguration(configuration(options)).setConsumerGroup(group).bindTopic(options.text("topic"))
                .setMessageListener(listener).build();
            try {
                consumer.subscribeLite(options.text("lite"));
            } catch (ClientException | RuntimeException error) {
                consumer.close();
                throw error;
            }
            CONSUMERS.put(group, consumer);
        } else {
            CONSUMERS.put(group, Producers.PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration(options))
                .setConsumerGroup(group).setSubscriptionExpressions(filters).setMessageListener(listener).build());
        }
        return Json.object();
    }

    static Map<String, Object> unsubscribe(Options options) throws Exception {
        CONSUMERS.remove(options.text("group")).close();
        return Json.object();
    }

    /** Runs until `unsubscribe`. Calls fail while the broker is down. */
    private static void receive(SimpleConsumer consumer, Duration retryDelay) {
        while (CONSUMERS.get(consumer.getConsumerGroup()) == consumer) {
            try {
                for (MessageView message : consumer.receive(RECEIVE_MAX, INVISIBLE)) {
                    THREADS.execute(() -> process(consumer, message, retryDelay));
                }
            } catch (ClientException | RuntimeException error) {
                System.err.println(consumer.getConsumerGroup() + " cannot receive: " + error);
                LockSupport.parkNanos(PAUSE_AFTER_ERROR.toNanos());
            }
        }
    }

    private static void process(SimpleConsumer consumer, MessageView message, Duration retryDelay) {
        boolean isAcknowledged = handle(consumer.getConsumerGroup(), message);
        for (int attempt = 0; attempt < SETTLE_ATTEMPTS_MAX; attempt++) {
            try {
                if (isAcknowledged) {
                    consumer.ack(message);
                } else {
                    consumer.changeInvisibleDuration(message, retryDelay);
                }
                return;
            } catch (ClientException | RuntimeException error) {
                System.err.println(consumer.getConsumerGroup() + " cannot settle a message: " + error);
                LockSupport.parkNanos(PAUSE_AFTER_ERROR.toNanos());
            }
        }
    }

    /** Returns whether the message is acknowledged. */
    private static boolean handle(String group, MessageView message) {
        String outcome = DELIVERIES.handle(message, id -> Grpc.show(
            "delivery", id, "group", group, "topic", message.getTopic(), "reconsumeTimes", message.getDeliveryAttempt() - 1,
            "atMs", System.currentTimeMillis(), "body", Bodies.digest(bodyOf(message)), "tag", message.getTag().orElse(null),
            "keys", String.join(" ", message.getKeys()), "properties", message.getProperties()));
        return outcome.equals("acknowledge");
    }

    private static byte[] bodyOf(MessageView message) {
        ByteBuffer buffer = message.getBody();
        byte[] body = new byte[buffer.remaining()];
        buffer.get(body);
        return body;
    }

    private static ClientConfiguration configuration(Options options) {
        ClientConfigurationBuilder builder = Producers.configuring(options);
        if (options.has("requestTimeoutMs")) {
            builder.setRequestTimeout(Duration.ofMillis(options.longNumber("requestTimeoutMs", 0)));
        }
        return builder.build();
    }
}
