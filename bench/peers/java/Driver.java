import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;

/** A producer and a consumer of one client library. */
interface Driver {
    /** Starts both. The consumer reads the topics from their first message, and passes each body to the handler. */
    void open(String address, String group, List<String> topics, int queues, Consumer<ByteBuffer> handler) throws Exception;

    /** Sends without waiting for the response, and later calls `done` with the error or null. */
    void send(String topic, byte[] body, Consumer<Throwable> done) throws Exception;

    void close() throws Exception;

    /** The limit on sends without a response. */
    int inFlightMax();

    /** The limit on the consumer's lag at peak rate, which makes that rate sustainable. */
    default int lagMax() {
        return 16 * inFlightMax();
    }

    /** The time for which the server must hold each message. */
    default long delayMs() {
        return 0;
    }
}
