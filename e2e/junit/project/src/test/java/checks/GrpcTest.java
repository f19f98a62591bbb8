package checks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.junit.jupiter.api.Test;

@EmbeddedApogee
class GrpcTest {
    private final ClientServiceProvider provider = ClientServiceProvider.loadService();
    private final BlockingQueue<String> received = new LinkedBlockingQueue<>();

    @Test
    void theSdkSendsDelaysAndRetries(EmbeddedApogeeBroker broker) throws Exception {
        ClientConfiguration configuration = ClientConfiguration.newBuilder().setEndpoints(broker.getGrpcEndpoint()).build();
        try (Producer producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
            PushConsumer consumer = consumer(configuration)) {
            producer.send(message("now").build());
            assertEquals("now", received.poll(Clients.SOON_S, TimeUnit.SECONDS));

            Duration delay = Duration.ofHours(2);
            producer.send(message("later").setDeliveryTimestamp(broker.now().plus(delay).toEpochMilli()).build());
            assertEquals(1, broker.getMessages("orders").size());
            broker.advanceTime(delay);
            assertEquals("later", received.poll(Clients.SOON_S, TimeUnit.SECONDS));

            producer.send(message("bad").build());
            broker.advanceTimeUntil(() -> !broker.getDeadLetters("billing").isEmpty());
            assertEquals("bad", broker.getDeadLetters("billing").get(0).getBodyAsString());
            assertEquals(17, Collections.frequency(received, "bad"));
        }
    }

    private MessageBuilder message(String body) {
        return provider.newMessageBuilder().setTopic("orders").setBody(body.getBytes(UTF_8));
    }

    private PushConsumer consumer(ClientConfiguration configuration) throws Exception {
        return provider.newPushConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup("billing")
            .setSubscriptionExpressions(Collections.singletonMap("orders", FilterExpression.SUB_ALL))
            .setMessageListener(message -> {
                String body = UTF_8.decode(message.getBody()).toString();
                received.add(body);
                return body.equals("bad") ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS;
            })
            .build();
    }
}
