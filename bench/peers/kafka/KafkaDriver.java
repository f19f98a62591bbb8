import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Kafka's producer, and a consumer that calls the handler on its polling thread. Creates the topics. */
final class KafkaDriver implements Driver {
    private KafkaProducer<byte[], byte[]> producer;
    private Thread poller;
    private volatile boolean isOpen;

    @Override
    public void open(String address, String group, List<String> topics, int queues, Consumer<ByteBuffer> handler) throws Exception {
        Map<String, Object> server = Map.of("bootstrap.servers", address);
        try (Admin admin = Admin.create(server)) {
            for (String topic : topics) admin.createTopics(List.of(new NewTopic(topic, queues, (short) 1))).all().get();
        }
        producer = new KafkaProducer<>(server, new ByteArraySerializer(), new ByteArraySerializer());
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", group, "auto.offset.reset", "earliest");
        isOpen = true;
        poller = new Thread(() -> {
            try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                consumer.subscribe(topics);
                while (isOpen) {
                    for (var record : consumer.poll(Duration.ofSeconds(1))) handler.accept(ByteBuffer.wrap(record.value()));
                }
            }
        });
        poller.start();
    }

    @Override
    public void send(String topic, byte[] body, Consumer<Throwable> done) {
        producer.send(new ProducerRecord<>(topic, body), (metadata, error) -> done.accept(error));
    }

    @Override
    public void close() throws Exception {
        isOpen = false;
        producer.close(Duration.ofSeconds(30));
        poller.join(30_000);
    }

    /** The producer needs many messages in flight to fill its batches. */
    @Override
    public int inFlightMax() {
        return 4096;
    }
}
