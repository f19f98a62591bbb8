import io.nats.client.Connection;
import io.nats.client.JetStream;
import io.nats.client.Nats;
import io.nats.client.api.ConsumerConfiguration;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;

/** Asynchronous JetStream publishes to one existing stream, and a durable consumer that acknowledges each message. */
final class NatsDriver implements Driver {
    private Connection producer;
    private Connection consumer;
    private JetStream stream;

    @Override
    public void open(String address, String group, List<String> topics, int queues, Consumer<ByteBuffer> handler) throws Exception {
        producer = Nats.connect("nats://" + address);
        stream = producer.jetStream();
        consumer = Nats.connect("nats://" + address);
        consumer.getStreamContext(topics.get(0))
            .createOrUpdateConsumer(ConsumerConfiguration.builder().durable(group).build())
            .consume(message -> {
                handler.accept(ByteBuffer.wrap(message.getData()));
                message.ack();
            });
    }

    @Override
    public void send(String topic, byte[] body, Consumer<Throwable> done) {
        stream.publishAsync(topic, body).whenComplete((acknowledgment, error) -> done.accept(error));
    }

    @Override
    public void close() throws Exception {
        producer.close();
        consumer.close();
    }

    @Override
    public int inFlightMax() {
        return 256;
    }
}
