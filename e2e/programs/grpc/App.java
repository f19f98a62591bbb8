package programs;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.message.*;
import org.apache.rocketmq.client.apis.producer.*;

/** Creates the gRPC clients of one run. */
public final class App extends Run {
    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();

    private ClientConfiguration configuration() {
        var timeout = Duration.ofMillis(REQUEST_TIMEOUT_MS);
        return ClientConfiguration.newBuilder().setEndpoints(address).setRequestTimeout(timeout).build();
    }

    String typedTopic(String type) throws Exception {
        return operator("topic", name("orders"), "all", type);
    }

    /** The producer responds to a transaction check as the message's body says. */
    Producer producer(String topic) throws Exception {
        var outcomes = Map.of("commit at check", TransactionResolution.COMMIT, "rollback at check", TransactionResolution.ROLLBACK);
        Producer producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration()).setTopics(topic)
            .setTransactionChecker(one -> outcomes.getOrDefault(body(one), TransactionResolution.UNKNOWN)).build();
        clients.add(producer);
        return producer;
    }

    /** Starts a push consumer, and returns the growing list of delivered bodies. */
    List<String> consume(String group, String topic, FilterExpression filter, Predicate<MessageView> handler) throws Exception {
        var bodies = new CopyOnWriteArrayList<String>();
        clients.add(PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration())
            .setConsumerGroup(name(group)).setSubscriptionExpressions(Map.of(topic, filter)).setConsumptionThreadCount(1)
            .setMessageListener(one -> {
                boolean isProcessed = handler.test(one);
                bodies.add(body(one));
                return isProcessed ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
            }).build());
        return bodies;
    }

    List<String> consume(String group, String topic, Predicate<MessageView> handler) throws Exception {
        return consume(group, topic, new FilterExpression("*"), handler);
    }

    SimpleConsumer simpleConsumer(String group, String topic) throws Exception {
        SimpleConsumer consumer = PROVIDER.newSimpleConsumerBuilder().setClientConfiguration(configuration())
            .setConsumerGroup(name(group)).setSubscriptionExpressions(Map.of(topic, new FilterExpression("*")))
            .setAwaitDuration(Duration.ofSeconds(10)).build();
        clients.add(consumer);
        return consumer;
    }

    List<String> receive(String group, String topic, int count) throws Exception {
        return await(count, consume(group, topic, one -> true));
    }

    List<String> await(int count, List<String> bodies) throws Exception {
        await(count + " deliveries", () -> bodies.size() >= count);
        return bodies;
    }

    static MessageBuilder message(String topic, String body) {
        return PROVIDER.newMessageBuilder().setTopic(topic).setBody(body.getBytes(StandardCharsets.UTF_8));
    }

    static String body(MessageView message) {
        return StandardCharsets.UTF_8.decode(message.getBody()).toString();
    }
}
