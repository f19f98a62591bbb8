// Kafka's Java client under load. bench/clients/client-process.ts describes the commands and their output.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public final class KafkaLoad {
    private static final int BATCH_BYTES = 65_536;
    /** The producer reads the clock once for this many messages. */
    private static final int SENDS_PER_CLOCK_READ = 64;

    private final String address;
    private final String topic;
    private KafkaProducer<byte[], byte[]> started;
    private final AtomicLong stored = new AtomicLong();
    private final Callback onAnswer = (metadata, error) -> {
        if (error == null) {
            stored.incrementAndGet();
            return;
        }
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    };

    private KafkaLoad(String address, String topic) {
        this.address = address;
        this.topic = topic;
    }

    public static void main(String[] args) throws Exception {
        KafkaLoad load = new KafkaLoad(args[0], args[1]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        int commands = 0;
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            load.run(line.split(" "));
            System.out.println("done " + ++commands);
        }
    }

    private void run(String[] words) throws Exception {
        switch (words[0]) {
            case "create":
                create(Integer.parseInt(words[1]));
                break;
            case "fill":
                fill(body(words[1]), Long.parseLong(words[2]));
                break;
            case "produce":
                produce(body(words[1]), Double.parseDouble(words[2]));
                break;
            case "consume":
                consume(words[1], Long.parseLong(words[2]), Long.parseLong(words[3]));
                break;
            default:
                throw new IllegalArgumentException("no command " + words[0]);
        }
    }

    private void create(int partitions) throws Exception {
        try (Admin admin = Admin.create(settings())) {
            admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all().get();
        }
    }

    private void fill(byte[] body, long count) {
        try (KafkaProducer<byte[], byte[]> producer = producer()) {
            for (long sent = 0; sent < count; sent++) {
                producer.send(new ProducerRecord<>(topic, body), onAnswer);
            }
        }
    }

    private void produce(byte[] body, double seconds) {
        if (started == null) started = producer();
        long before = stored.get();
        long beganNanos = begin();
        sendFor(started, body, seconds);
        started.flush();
        end(stored.get() - before, beganNanos);
    }

    private void sendFor(KafkaProducer<byte[], byte[]> producer, byte[] body, double seconds) {
        long untilNanos = System.nanoTime() + (long) (seconds * 1e9);
        while (System.nanoTime() < untilNanos) {
            for (int sent = 0; sent < SENDS_PER_CLOCK_READ; sent++) {
                producer.send(new ProducerRecord<>(topic, body), onAnswer);
            }
        }
    }

    private void consume(String group, long skipped, long count) {
        Map<String, Object> settings = settings();
        settings.put("group.id", group);
        settings.put("auto.offset.reset", "earliest");
        ByteArrayDeserializer bytes = new ByteArrayDeserializer();
        try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, bytes, bytes)) {
            consumer.subscribe(List.of(topic));
            long seen = 0;
            long beganNanos = 0;
            while (seen < skipped + count) {
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofSeconds(1))) {
                    if (record.value().length == 0) throw new IllegalStateException("a message has no body");
                    if (++seen == skipped) beganNanos = begin();
                    else if (seen == skipped + count) end(count, beganNanos);
                }
            }
        }
    }

    private KafkaProducer<byte[], byte[]> producer() {
        Map<String, Object> settings = settings();
        settings.put("acks", "1");
        settings.put("batch.size", BATCH_BYTES);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** Returns the settings of all clients. The kernel sizes the socket buffers, as it does for the other candidates. */
    private Map<String, Object> settings() {
        return new HashMap<>(Map.of("bootstrap.servers", address, "send.buffer.bytes", -1, "receive.buffer.bytes", -1));
    }

    private static byte[] body(String size) {
        byte[] body = new byte[Integer.parseInt(size)];
        Arrays.fill(body, (byte) 'x');
        return body;
    }

    private static long begin() {
        System.out.println("begin");
        return System.nanoTime();
    }

    private static void end(long count, long beganNanos) {
        System.out.println("end " + count + " " + (System.nanoTime() - beganNanos) / 1e9);
    }
}
