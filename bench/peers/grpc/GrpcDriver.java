import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.producer.Producer;

/** RocketMQ's gRPC SDK: asynchronous sends, and a push consumer that acknowledges each message. */
final class GrpcDriver implements Driver {
    private final ClientServiceProvider provider = ClientServiceProvider.loadService();
    private Producer producer;
    private PushConsumer consumer;

    @Override
    public void open(String address, String group, List<String> topics, int queues, Consumer<ByteBuffer> handler) throws Exception {
        ClientConfiguration configuration = ClientConfiguration.newBuilder().setEndpoints(address).build();
        producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
        consumer = provider.newPushConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup(group)
            .setSubscriptionExpressions(topics.stream().collect(Collectors.toMap(topic -> topic, topic -> FilterExpression.SUB_ALL)))
            .setMessageListener(message -> {
                handler.accept(message.getBody());
                return ConsumeResult.SUCCESS;
            })
            .build();
    }

    @Override
    public void send(String topic, byte[] body, Consumer<Throwable> done) {
        producer.sendAsync(provider.newMessageBuilder().setTopic(topic).setBody(body).build())
            .whenComplete((receipt, error) -> done.accept(error));
    }

    @Override
    public void close() throws Exception {
        producer.close();
        consumer.close();
    }

    @Override
    public int inFlightMax() {
        return 64;
    }
}
